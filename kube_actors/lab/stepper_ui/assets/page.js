// The stepper's page. All text from the server is inserted as text, never as HTML.

import { drawDiagram } from "./diagram.js";

const $ = (id) => document.getElementById(id);
let inspected = 0;
let view;
let queue = Promise.resolve();

function make(tag, properties, ...children) {
  const element = Object.assign(document.createElement(tag), properties);
  element.append(...children);
  return element;
}

// Requests run one after another, and each gets its arguments from the view that is then current.
function call(path, getBody, use = render) {
  queue = queue.then(async () => {
    try {
      const response = await fetch(path, {
        method: "POST",
        headers: { Authorization: `Bearer ${location.hash.slice(1)}` },
        body: JSON.stringify(getBody()),
      }).catch(() => Promise.reject(new Error("The stepper has stopped.")));
      const data = await response.json();
      if (!response.ok) throw new Error(data.error);
      use(data);
      $("error").hidden = true;
    } catch (error) {
      Object.assign($("error"), { hidden: false, textContent: error.message });
    }
  });
}

const here = () => ({ branch: view.branch, depth: view.depth });
const last = () => view.branches[view.branch].steps;
const take = (step) => call("step", () => ({ ...here(), step }));
const go = (branch, depth) => call("go", () => ({ branch, depth }));
const move = (by) =>
  call("go", () => ({ ...here(), depth: Math.max(0, Math.min(last(), view.depth + by)) }));

function save(kind, name) {
  call("save", here, (files) => {
    const href = URL.createObjectURL(new Blob([files[kind]], { type: "text/plain" }));
    make("a", { href, download: name }).click();
    setTimeout(() => URL.revokeObjectURL(href), 60_000);
  });
}

function stepButton(step, label) {
  return make("button", { title: step, onclick: () => take(step) }, label);
}

function attributeRows(attributes) {
  return attributes.map(({ name, text, changed }) =>
    make("div", { className: changed ? "attribute changed" : "attribute" },
      make("span", { className: "faint" }, `${name} `), text));
}

function nodeCard(node) {
  const changes = node.attributes.filter((attribute) => attribute.changed).length;
  const inspect = make("button", {
    className: "inspect",
    ariaExpanded: inspected === node.id,
    onclick: () => {
      inspected = inspected === node.id ? 0 : node.id;
      renderProtocol();
    },
  }, "state ", make("span", { className: "changed" }, changes ? `${changes} changed` : ""));
  const kind = ["leader", "down"].includes(node.role) ? node.role : "";
  const label = (step) => step.split(" ").filter((_, index) => index !== 1).join(" ");
  return make("div", { className: `card ${kind}`, id: `node-${node.id}` },
    make("div", { className: "bar" },
      make("b", {}, `node/${node.id}`),
      make("span", { className: "role" }, node.role),
      make("span", { className: "faint" }, node.term ? `term ${node.term}` : "")),
    make("div", { className: "bar" }, ...node.steps.map((step) => stepButton(step, label(step)))),
    inspect);
}

// Entries that begin with a term, as in "t2:write", get the term's colour; equal entries match.
function hue(text) {
  const term = /^t(\d+)\b/.exec(text);
  if (term) return (term[1] * 137) % 360;
  return [...text].reduce((sum, letter) => (sum * 31 + letter.codePointAt(0) * 137) % 360, 0);
}

function logGrid({ nodes, firstIndex, conflictIndex }) {
  const length = Math.max(...nodes.map((node) => node.log.length));
  const indexes = Array.from({ length }, (_, offset) => make("th", {}, firstIndex + offset));
  const rows = nodes.map((node) => {
    const cells = node.log.map((text, offset) => {
      if (text === null) return make("td", { title: "compacted into a snapshot" }, "·");
      const cell = make("td", { className: offset < node.committed ? "committed" : "", title: text }, text);
      cell.style.setProperty("--hue", hue(text));
      cell.classList.toggle("conflict", firstIndex + offset === conflictIndex);
      return cell;
    });
    const name = `node/${node.id}${node.role === "down" ? " (down)" : ""}`;
    return make("tr", {}, make("th", {}, name), ...cells);
  });
  $("logs-section").hidden = !length;
  $("logs").replaceChildren(make("tr", {}, make("th", {}), ...indexes), ...rows);
  const frame = $("logs-frame"), conflict = frame.querySelector(".conflict");
  frame.scrollLeft = conflict
    ? conflict.offsetLeft + (conflict.offsetWidth - frame.clientWidth) / 2
    : frame.scrollWidth;
}

function renderNetwork({ nodes, cut, diagram }) {
  $("network").hidden = nodes.length < 2;
  $("sides").replaceChildren(...nodes.map(({ id }) =>
    make("label", {}, make("input", { type: "checkbox", name: "side", value: id }), `node/${id}`)));
  $("partition").disabled = true;
  $("heal").disabled = !cut.length;
  $("cut").textContent = cut.length ? `cut: ${cut.map((link) => link.join("–")).join(", ")}` : "";
  $("diagram").replaceChildren(...drawDiagram(diagram, nodes, (depth) => go(view.branch, depth)));
  $("disks").hidden = !diagram.writes.length && !diagram.losses.length;
  $("losses").replaceChildren(...diagram.losses.toReversed().map(({ depth, text }) => make("div", {}, `${depth}. ${text}`)));
  $("diagram").scrollLeft = $("diagram").scrollWidth;
}

function fill(id, rows) {
  $(id).replaceChildren(...(rows.length ? rows : [make("span", { className: "faint" }, "none")]));
}

function renderProtocol() {
  $("nodes").replaceChildren(...view.nodes.map(nodeCard));
  const attributes = view.nodes[inspected - 1]?.attributes ?? [];
  $("inspector").hidden = !attributes.length;
  $("inspector").replaceChildren(
    make("b", {}, `State of node/${inspected}`),
    ...attributeRows(attributes.toSorted((a, b) => b.changed - a.changed)));
  renderNetwork(view);
  logGrid(view);
  const more = view.messagesInFlight > view.messages.length;
  $("count").textContent = view.messagesInFlight + (more ? `, of which the oldest ${view.messages.length}` : "");
  fill("messages", view.messages.map((message) =>
    make("div", { className: message.new ? "row changed" : "row" },
      make("span", { className: "body" }, message.text),
      message.blocked ? make("span", { className: "faint" }, "partitioned") : "",
      ...message.steps.map((step) => stepButton(step, step.split(" ")[0])))));
  fill("requests", view.requests.toReversed().map(({ text, outcome }) =>
    make("div", { className: "row" },
      make("span", { className: "body" }, text), make("span", { className: "faint" }, outcome))));
}

function renderTimeline() {
  Object.assign($("slider"), { max: last(), value: view.depth });
  $("position").textContent = `step ${view.depth} of ${last()}`;
  $("back").disabled = view.depth === 0;
  $("forward").disabled = view.depth === last();
  $("branches").replaceChildren(...view.branches.map(({ steps, violated }, index) =>
    make("button", {
      className: violated ? "violated" : "",
      ariaCurrent: index === view.branch,
      onclick: () => go(index, steps),
    }, `${index + 1}: ${steps} ${steps === 1 ? "step" : "steps"}`)));
  fill("steps", view.steps.map(({ depth, text, violated }) =>
    make("button", {
      className: `${depth > view.depth ? "ahead" : ""} ${violated ? "violated" : ""}`,
      ariaCurrent: depth === view.depth,
      onclick: () => go(view.branch, depth),
    }, `${depth}. ${text}`)));
  const current = $("steps").querySelector("[aria-current=true]");
  $("steps").scrollTop = current ? current.offsetTop - $("steps").clientHeight / 2 : 0;
}

function render(next) {
  view = next;
  $("name").textContent = view.name;
  $("settings").textContent = view.settings;
  Object.assign($("violation"), { hidden: !view.violation, textContent: view.violation });
  $("protocol").hidden = Boolean(view.model);
  $("model").hidden = !view.model;
  if (view.model) {
    $("state").replaceChildren(...attributeRows(view.model.attributes));
    fill("enabled", view.model.steps.map((step) => stepButton(step, step)));
  } else {
    renderProtocol();
  }
  renderTimeline();
}

$("back").onclick = () => move(-1);
$("forward").onclick = () => move(1);
$("slider").onchange = (event) => go(view.branch, event.target.valueAsNumber);
$("stabilize").onclick = () => take("stabilize");
const side = () => new FormData($("network")).getAll("side");
$("network").onchange = () => {
  $("partition").disabled = [0, view.nodes.length].includes(side().length);
};
$("network").onsubmit = (event) => {
  event.preventDefault();
  take(`partition ${side().join(",")}`);
};
$("heal").onclick = () => take("heal");
$("save-trace").onclick = () => save("trace", "trace.json");
$("save-test").onclick = () => save("test", "test_steps.py");
$("command").onsubmit = (event) => {
  event.preventDefault();
  take(event.target.elements.step.value.trim());
  event.target.elements.step.select();
};
addEventListener("keydown", (event) => {
  const by = { ArrowLeft: -1, ArrowRight: 1 }[event.key];
  if (by && view && event.target.tagName !== "INPUT" && !event.altKey) move(by);
});
addEventListener("hashchange", () => call("view", () => ({})));
call("view", () => ({}));
