// The strip under a node's lane: a bar from each write to its sync, and the records that were lost.

const WRITES_MAX = 400;
const UNSYNCED = new Set(EVENTS.filter((e) => e.kind === "unsynced").map((e) => `${e.lane} ${e.time} ${e.text}`));

// Whether a message left while its sender had an unsynced record that a crash then lost.
function precedesLoss(m) {
  return UNSYNCED.has(`${m.source} ${m.begin} sent ${RUN.kinds[m.kind]} to ${RUN.lanes[m.target]}`);
}

function writeColour(fate) {
  return {lost: INK.bad, kept: INK.fault, unsynced: INK.faint}[fate] ?? INK.good;
}

function ring(context, at, y) {
  context.fillStyle = INK.card;
  context.strokeStyle = INK.bad;
  context.lineWidth = 2;
  context.beginPath();
  context.arc(at, y, 4, 0, 2 * Math.PI);
  context.fill();
  context.stroke();
}

// Among many writes, only those that a crash interrupted are drawn.
function drawDisks(context) {
  let writes = WRITES.filter((e) => inView(e.time, e.data.ended_s));
  if (writes.length > WRITES_MAX) writes = writes.filter(isInterrupted);
  for (const event of [...writes.filter((e) => !isInterrupted(e)), ...writes.filter(isInterrupted)]) {
    const [left, right] = clamped(event.time, event.data.ended_s), top = ROWS.lanes[event.lane].disk;
    context.fillStyle = writeColour(event.data.fate);
    context.fillRect(left, top, Math.max(2, right - left - 1), isInterrupted(event) ? 7 : 4);
    HITS.push({left: left - 1, right: Math.max(right, left + 4), top, bottom: top + 7, type: "event", of: event});
  }
  if (WRITES.length) Object.assign(DRAWN.extra, {writes: writes.length, unsynced: 0, lost: 0});
  for (const row of ROWS.lanes) if (row.disk) drawLosses(context, row);
}

function drawLosses(context, row) {
  const events = row.losses.filter((e) => inView(e.time, e.time));
  events.forEach((event, i) => {
    const at = x(event.time);
    DRAWN.extra[event.kind] += 1;
    if (event.kind === "unsynced") {
      ring(context, at, row.band + row.body);
      HITS.push({left: at - 5, right: at + 5, top: row.band + row.body - 5, bottom: row.disk, type: "event", of: event});
      return;
    }
    context.fillStyle = INK.bad;
    context.fillRect(at - 1, row.band + row.body, 2, DISK + 2);
    const next = events.slice(i + 1).find((e) => e.kind === "lost"), text = `lost ${event.text}`;
    const after = (next ? x(next.time) : VIEW.width) - at - 10, before = at - VIEW.gutter - 10;
    const flips = after < before && events.filter((e) => e.kind === "lost").length === 1;
    context.textAlign = flips ? "right" : "left";
    label(context, text, at + (flips ? -5 : 5), row.disk + 14, flips ? before : after, INK.bad, undefined, true);
    context.textAlign = "left";
    HITS.push({left: at - 6, right: at + 6, top: row.disk + 7, bottom: row.disk + DISK, type: "event", of: event});
  });
}

function diskSwatches() {
  const bar = (fate) => (c) => { c.fillStyle = writeColour(fate); c.fillRect(0, 4, 26, 5); };
  const fates = new Set(WRITES.map((e) => e.data.fate));
  return [
    ...Object.entries(WRITE_FATES).filter(([fate]) => fates.has(fate)).map(([fate, text]) => [`write: ${text}`, bar(fate)]),
    ...(UNSYNCED.size ? [["sent or replied while a lost record was unsynced", (c) => ring(c, 13, 6.5)]] : []),
  ];
}
