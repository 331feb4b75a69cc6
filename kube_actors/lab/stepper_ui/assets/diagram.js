// The message diagram: one line for each node, one column for each step.

const COLUMN = 46, LANE = 68, TOP = 46;

function shape(tag, attributes, ...children) {
  const element = document.createElementNS("http://www.w3.org/2000/svg", tag);
  for (const [name, value] of Object.entries(attributes)) element.setAttribute(name, value);
  element.append(...children);
  return element;
}

const y = (node) => TOP + (node - 1) * LANE;

// A message that has not arrived is a stub that points at its target.
function arrow({ source, target, sent, ended, fate, text }, x, early) {
  const [x1, y1] = [x(sent), y(source)];
  const x2 = ended === null ? x1 + COLUMN * 0.6 : x(ended);
  const y2 = y1 + (y(target) - y1) * { delivered: 1, dropped: 0.75, "in-flight": 0.35 }[fate];
  const bend = source === target ? `Q${(x1 + x2) / 2},${y1 + LANE / 2} ` : "L";
  return shape("g", { class: `arrow ${fate}${early ? " early" : ""}` },
    shape("title", {}, `${text} (${fate})${early ? ", sent while a lost record was unsynced" : ""}`),
    shape("path", { d: `M${x1},${y1}${bend}${x2},${y2}` }),
    fate === "dropped" ? shape("text", { x: x2, y: y2 + 4 }, "×") : "");
}

function stepMark({ depth, node, label, text, replies, violates }, x, goTo, early) {
  const top = node ? y(node) - (depth % 2 ? 9 : 20) : 12;
  const mark = shape("g", { class: violates ? "mark violates" : "mark" },
    shape("title", {}, `${depth}. ${text}`),
    node ? shape("circle", { cx: x(depth), cy: y(node), r: 4 }) : "",
    shape("text", { x: x(depth), y: top }, label.length > 15 ? `${label.slice(0, 14)}…` : label),
    replies.length ? shape("text", { x: x(depth), y: y(node) + 24, class: early ? "early" : "" }, `ok #${replies.join(" #")}`) : "");
  mark.onclick = () => goTo(depth);
  return mark;
}

const FATES = {
  durable: "synced", kept: "kept by a power loss, without on_durable", lost: "lost in a crash", unsynced: "unsynced",
};

// A bar under the node's line, from the write to its sync or its loss.
function writeBar({ node, begin, end, fate, text }, x) {
  return shape("rect", { class: `write ${fate}`, x: x(begin) - 3, y: y(node) + 7, width: x(end) - x(begin) + 6, height: 5 },
    shape("title", {}, `${text} (${FATES[fate]})`));
}

function lossLabel({ node, depth, label, text }, x) {
  return shape("g", { class: "loss" }, shape("title", {}, text), shape("text", { x: x(depth), y: y(node) + 35 }, label));
}

export function drawDiagram({ first, columns, arrows, writes, losses }, nodes, goTo) {
  const lost = writes.filter((write) => write.fate === "lost");
  const early = (node, depth) => lost.some((write) => write.node === node && write.begin <= depth && depth < write.end);
  const x = (depth) => 4 + (depth - first) * COLUMN;
  const width = x(first + columns.length + 1.5), height = y(nodes.length) + 54;
  const lane = (node, x1, x2, kind) => shape("line", { class: kind, x1, x2, y1: y(node), y2: y(node) });
  const names = shape("svg", { class: "names", width: 56, height },
    ...nodes.map(({ id }) => shape("text", { x: 28, y: y(id) + 4 }, `node/${id}`)));
  const drawing = shape("svg", { width, height, role: "img", "aria-label": "message diagram" },
    shape("marker", { id: "head", refX: 11, refY: 3, markerWidth: 7, markerHeight: 6, orient: "auto" },
      shape("path", { d: "M0,0L7,3L0,6z" })),
    ...columns.filter((column) => column.partitioned).map(({ depth }) =>
      shape("rect", { class: "partitioned", x: x(depth), width: COLUMN, height })),
    ...nodes.map(({ id }) => lane(id, 0, width, "lane")),
    ...columns.flatMap(({ depth, down }) => down.map((id) => lane(id, x(depth), x(depth + 1), "outage"))),
    ...columns.map(({ depth }) => shape("text", { class: "number", x: x(depth), y: height - 5 }, depth)),
    ...[...writes.filter((write) => write.fate !== "lost"), ...lost].map((write) => writeBar(write, x)),
    ...arrows.map((message) => arrow(message, x, message.source !== message.target && early(message.source, message.sent))),
    ...losses.map((loss) => lossLabel(loss, x)),
    ...columns.map((column) => stepMark(column, x, goTo, early(column.node, column.depth))));
  return [names, drawing];
}
