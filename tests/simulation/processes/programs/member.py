"""One of three PySyncObj members, which adds its name to a replicated list when it leads."""

import logging
import socket
import time

from pysyncobj import SyncObj, SyncObjConf
from pysyncobj.batteries import ReplList

name, history = socket.gethostname(), ReplList()
addresses = {f"member-{number}": f"member-{number}.member:4321" for number in range(3)}
settings = SyncObjConf(bindAddress="0.0.0.0:4321", dnsFailCacheTime=1)
member = SyncObj(addresses.pop(name), addresses.values(), settings, consumers=[history])
while True:
    time.sleep(2)
    if member.getStatus()["leader"] == member.selfNode and name not in history.rawData():
        logging.warning("I lead at %s", time.time())
        history.append(name)
    logging.warning("history %s", history.rawData())
