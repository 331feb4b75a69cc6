// The layout: rows are positioned once, and the current view maps times to x coordinates.

const AXIS = 24, STRIP = 24, CHART = 46, TRACK = 15, BAND = 20, GAP = 9, OPERATION = 5, DISK = 22;

// Put intervals that overlap into different tracks; instants get some room for their label.
function intoTracks(items, room, most = 8) {
  const ends = [];
  for (const item of [...items].sort((a, b) => a.begin - b.begin)) {
    let track = ends.findIndex((end) => end <= item.begin);
    if (track < 0) track = ends.length < most ? ends.length : most - 1;
    ends[track] = Math.max(ends[track] ?? 0, item.end, item.begin + room);
    item.track = track;
  }
  return ends.length;
}

function layOut() {
  const members = [...MEMBERS];
  // A fault on many lanes is named once, above them; the lanes themselves are only shaded.
  const wide = (w) => w.lanes.length > 2 || (members.length > 1 && members.every((lane) => w.lanes.includes(lane)));
  const wideFaults = WINDOWS.filter(wide).map((w) => ({window: w, begin: w.begin, end: w.end}));
  const room = END * 0.07;
  let y = AXIS;
  const rows = {lanes: []};
  if (LEADERS.length) {
    const tracks = intoTracks(LEADERS, 0, 3);
    rows.leaders = {y: y + 4, tracks, height: tracks > 1 ? 15 : STRIP - 4};
    y += 8 + rows.leaders.height * tracks;
  }
  if (COMMIT_MAX) {
    rows.commit = {y: y + 4, height: CHART};
    y += CHART + 10;
  }
  if (wideFaults.length) {
    const tracks = intoTracks(wideFaults, room, 12);
    rows.wideFaults = {y: y + 2, items: wideFaults, tracks};
    y += tracks * TRACK + 8;
  }
  rows.top = y;
  RUN.lanes.forEach((name, lane) => {
    const faults = WINDOWS.filter((w) => w.lanes.includes(lane) && !wide(w)).map((w) => ({window: w, begin: w.begin, end: w.end}));
    const tracks = intoTracks(faults, room, 6);
    const operations = EVENTS.filter((e) => e.lane === lane && e.data.returned_s !== undefined)
      .map((e) => ({event: e, begin: e.time, end: Math.max(e.time, e.data.returned_s)}));
    const layers = intoTracks(operations, 0, 12);
    const body = MEMBERS.has(lane) ? BAND : Math.max(BAND / 2, layers * OPERATION + 4);
    const shaded = WINDOWS.filter((w) => w.lanes.includes(lane) && w.end > w.begin && !(members.length > 1 && members.every((member) => w.lanes.includes(member))));
    const row = {name, lane, y, faults, tracks, operations, shaded, band: y + GAP + tracks * TRACK, body};
    row.middle = row.band + body / 2;
    row.height = GAP * 2 + tracks * TRACK + body;
    row.losses = EVENTS.filter((e) => e.lane === lane && isLoss(e));
    if (WRITES.some((e) => e.lane === lane)) {
      row.disk = row.band + body + 6;
      row.height += DISK;
    }
    y += row.height;
    rows.lanes.push(row);
  });
  rows.height = y + 6;
  return rows;
}

const ROWS = layOut();
const VIEW = {from: 0, to: VIEW_MAX, width: 800, gutter: 100, even: false};

// Messages come in bursts. The even scale limits the width of the gap between two events.
function evenScale() {
  const latencies = MESSAGES.filter((m) => m.end > m.begin).map((m) => m.end - m.begin).sort((a, b) => a - b);
  const unit = latencies[latencies.length >> 1] ?? END / 100;
  const times = [0, VIEW_MAX, ...EVENTS.map((e) => e.time), ...VIOLATIONS.map((v) => v.time), ...MESSAGES.flatMap((m) => [m.begin, m.end ?? 0])];
  let place = 0;
  return [...new Set(times)].sort((a, b) => a - b).map((time, i, all) => {
    if (i) place += Math.max(0.5, Math.min((time - all[i - 1]) / unit, 2));
    return {time, place};
  });
}

const KNOTS = RUN.opening ? evenScale() : [];

function convert(value, from, to) {
  if (!VIEW.even) return value;
  const i = Math.max(1, Math.min(KNOTS.length - 1, firstFrom(KNOTS, value, from))), a = KNOTS[i - 1], b = KNOTS[i];
  return a[to] + ((value - a[from]) / (b[from] - a[from])) * (b[to] - a[to]);
}

// How far across a view a time is, from 0 to 1, and the reverse.
function shareOf(time, view = VIEW) {
  const [at, from, to] = [time, view.from, view.to].map((each) => convert(each, "time", "place"));
  return (at - from) / (to - from);
}

function timeOf(share, view = VIEW) {
  const from = convert(view.from, "time", "place"), to = convert(view.to, "time", "place");
  return convert(from + share * (to - from), "place", "time");
}

// Fit the longest lane name, up to a maximum width.
function gutterFor(context, width) {
  context.font = "600 12.5px system-ui, sans-serif";
  const longest = Math.max(64, ...RUN.lanes.map((name) => context.measureText(name).width));
  return Math.ceil(Math.min(longest + 24, width * 0.2));
}

function x(time) {
  return VIEW.gutter + shareOf(time) * (VIEW.width - VIEW.gutter);
}

function timeAt(pixel) {
  return timeOf((pixel - VIEW.gutter) / (VIEW.width - VIEW.gutter));
}
