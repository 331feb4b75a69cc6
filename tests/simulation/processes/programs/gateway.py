"""FastAPI, which calls the counter with requests from a thread and with aiohttp."""

import aiohttp
import requests
from fastapi import FastAPI, WebSocket

app = FastAPI()
COUNTER = "http://counter:5000"


@app.get("/")
def over_http():
    return requests.post(COUNTER, timeout=1).text


@app.websocket("/")
async def over_websocket(websocket: WebSocket):
    await websocket.accept()
    async with aiohttp.request("POST", COUNTER, timeout=aiohttp.ClientTimeout(1)) as response:
        await websocket.send_text(await response.text())
    await websocket.close()
