"use strict";

const EVERY = 2000; // milliseconds from one question to the next
const TOLD = 5; // how much of what is wrong stands above all else
const SVG = "http://www.w3.org/2000/svg";
const at = (id) => document.getElementById(id);

/** An element of this tag; children are text or elements, and null for none. */
function make(tag, attributes = {}, ...children) {
  const made = document.createElement(tag);
  for (const [name, value] of Object.entries(attributes)) made.setAttribute(name, value);
  made.append(...children.filter((one) => one !== null));
  return made;
}

function drawn(tag, attributes) {
  const made = document.createElementNS(SVG, tag);
  for (const [name, value] of Object.entries(attributes)) made.setAttribute(name, value);
  return made;
}

const two = (number) => String(number).padStart(2, "0");

/** Seconds as `3.2 s`, `48 s`, `3 min 05 s`, `1 h 02 min`. */
function duration(seconds) {
  if (seconds < 9.95) return `${seconds.toFixed(1)} s`;
  const whole = Math.round(seconds);
  if (whole < 60) return `${whole} s`;
  if (whole < 3600) return `${Math.floor(whole / 60)} min ${two(whole % 60)} s`;
  return `${Math.floor(whole / 3600)} h ${two(Math.floor((whole % 3600) / 60))} min`;
}

const ago = (seconds) => (seconds < 60 ? `${Math.round(seconds)} s ago` : `${Math.round(seconds / 60)} min ago`);

const milliseconds = (value) => (value < 10 ? `${value.toFixed(1)} ms` : `${Math.round(value)} ms`);

const kept = new Map();

/** Replaces what an element holds, if there is something new to say; the focus stays where it was. */
function show(id, value, children) {
  const key = JSON.stringify(value);
  if (kept.get(id) === key) return;
  kept.set(id, key);
  const focused = document.activeElement?.id;
  at(id).replaceChildren(...children(value));
  if (focused) at(focused)?.focus();
}

// --- what clients notice

function chart(client, span) {
  const svg = drawn("svg", { class: "chart", viewBox: `0 0 ${span} 100`, preserveAspectRatio: "none", "aria-hidden": "true" });
  const top = 3 * (client.median ?? 1); // longer answers touch the upper edge: `worst` tells them
  const point = ([age, value]) => `${(span - age).toFixed(1)},${(100 - 96 * Math.min(value / top, 1)).toFixed(1)}`;
  const runs = [];
  let before = null;
  for (const sample of client.samples) {
    if (sample[1] !== null) {
      if (before === null || before[1] === null || before[0] - sample[0] > 15) runs.push([]);
      runs.at(-1).push(sample);
    }
    before = sample;
  }
  for (const run of runs) {
    const points = run.map(point);
    const [first, last] = [span - run[0][0], span - run.at(-1)[0]];
    svg.append(drawn("path", { class: "area", d: `M${first},100 L${points.join(" ")} L${last},100 Z` }));
    svg.append(drawn("polyline", { class: "line", points: points.join(" ") }));
  }
  for (const one of client.outages) {
    const width = Math.max(Math.min(one.seconds, one.ago), 2);
    svg.append(drawn("rect", { class: "outage", x: span - one.ago, y: 0, width, height: 100 }));
  }
  return svg;
}

function outages(client) {
  const last = client.outages.at(-1);
  if (!client.samples.length) return "not asked yet";
  if (!last) return "no outage";
  if (!last.over) return `no answer for ${duration(last.seconds)}: ${last.problem}`;
  const many = client.outages.length > 1 ? `${client.outages.length} outages, the last ` : "an outage of ";
  return `${many}${duration(last.seconds)}, ${ago(last.ago - last.seconds)}`;
}

function clients(state) {
  return state.clients.map((client) => {
    const now = client.samples.at(-1)?.[1];
    const word = now === undefined ? "…" : now === null ? "no answer" : milliseconds(now);
    const out = client.outages.length > 0;
    const times = client.median === null ? "" : `median ${milliseconds(client.median)}, worst ${milliseconds(client.worst)}`;
    const goal = state.pointed?.goals[client.name];
    return make("article", { class: goal === undefined ? "card client" : "card client affected" },
      make("h3", {}, client.name),
      make("p", { class: now === null ? "now bad" : "now" }, word),
      make("p", { class: "quiet" }, goal === undefined ? client.request : `${state.pointed.name}: the goal is ≤ ${goal} s`),
      chart(client, state.window),
      make("p", { class: out ? "quiet bad" : "quiet" }, outages(client)),
      make("p", { class: "quiet" }, times));
  });
}

// --- how the cloud is

const TONES = { healthy: "", degraded: "warn", failed: "bad", unknown: "warn" };

/** A line of a list: a name, what there is to say, and a word or a button at its end. */
function row(name, health, text, side) {
  const dot = health === null ? null : make("span", { class: `dot ${TONES[health]}`, role: "img", "aria-label": health });
  return make("li", {}, make("h3", {}, dot, name), make("p", { class: "text" }, ...text), make("div", { class: "side" }, side));
}

function nodes(report) {
  return report.nodes.map((node) => {
    const vips = report.vips.filter((vip) => vip.holders.includes(node.name)).map((vip) => vip.name);
    const fence = report.fencing.find((one) => one.target === node.name);
    const proof = fence && (fence.health !== "healthy" ? `fencing ${fence.state}`
      : fence.proof === null ? "fencing never proven" : `fencing proven in ${duration(fence.proof)}`);
    const facts = [
      node.up === null ? "" : `up ${duration(node.up)}`,
      vips.length ? `holds ${vips.join(", ")}` : "",
      proof ?? "",
    ].filter(Boolean);
    const trouble = node.health === "healthy" ? null : make("span", { class: TONES[node.health] }, node.state);
    return row(node.name, node.health, [facts.join(" · ")], trouble ?? (node.cluster || node.vm));
  });
}

/** Members in one state are told together. */
function services(report) {
  return report.services.map((service) => {
    const states = new Map();
    for (const member of service.members) {
      const key = JSON.stringify([member.state, member.health]);
      states.set(key, [...(states.get(key) ?? []), member.node]);
    }
    const told = [...states].map(([key, members]) => {
      const [state, health] = JSON.parse(key);
      return make("span", { class: `line ${TONES[health]}` }, `${members.join(", ")}: ${state}`);
    });
    return row(service.service, service.health, told, service.note || service.how);
  });
}

const limits = (report) => report.limits.map((one) => row(one.name, null, [one.text], null));

let picture = "";

async function topology(state) {
  if (picture !== state.drawing) {
    picture = state.drawing;
    const text = await (await fetch("topology.svg")).text();
    const svg = text && new DOMParser().parseFromString(text, "image/svg+xml").documentElement;
    at("topology").replaceChildren(...(svg ? [document.importNode(svg, true)] : ["dot (Graphviz) did not draw it: ./halab doctor"]));
  }
  const healthy = new Map(state.report.nodes.map((node) => [node.name, node.health === "healthy"]));
  const held = new Set(state.report.vips.flatMap((vip) => vip.holders.map((node) => `vip ${vip.name}->${node}`)));
  const lost = new Set(state.report.vips.filter((vip) => vip.health !== "healthy").map((vip) => `vip ${vip.name}`));
  for (const group of at("topology").querySelectorAll("g.node, g.edge")) {
    const title = group.querySelector("title").textContent;
    group.classList.toggle("good", healthy.get(title) === true);
    group.classList.toggle("ill", healthy.get(title) === false || lost.has(title));
    group.classList.toggle("held", held.has(title));
  }
}

// --- faults

let latest = null;
let pointed = null;

/** Marks the probes that a fault affects: the fault under the pointer or the focus, or else the last injected fault. */
function showClients() {
  const fault = pointed ?? latest.faults.find(({ name }) => name === latest.injected?.fault);
  show("clients", { clients: latest.clients, window: latest.window, pointed: fault }, clients);
}

function point(fault) {
  pointed = fault;
  showClients();
}

function faults({ faults: all, hits, busy }) {
  return [...all.filter((fault) => fault.applies), ...all.filter((fault) => !fault.applies)].map((fault) => {
    const button = make("button", { id: `run-${fault.name}`, "aria-label": `Run ${fault.name}` }, "Run …");
    button.disabled = busy || !hits[fault.name];
    button.addEventListener("click", () => confirmFault(fault, hits[fault.name]));
    const text = [fault.does, fault.applies ? `goals: ${fault.goal_text}` : `does not apply: ${fault.why_not}`];
    if (fault.applies && fault.limitation) text.push(`inconclusive here: ${fault.limitation}`);
    const made = row(fault.name, null, text.map((one) => make("span", { class: "line" }, one)), fault.applies ? button : null);
    for (const event of ["pointerenter", "focusin"]) made.addEventListener(event, () => point(fault.applies ? fault : null));
    for (const event of ["pointerleave", "focusout"]) made.addEventListener(event, () => point(null));
    return made;
  });
}

function confirmFault(fault, description) {
  const dialog = at("confirm");
  refusal = "";
  at("confirm-title").textContent = `Run ${fault.name} on ${at("stack").textContent}?`;
  at("confirm-description").textContent = description;
  at("confirm-text").textContent = `Expected: ${fault.expects}.`;
  // Not on `close`: that of a cancelled dialog can come after the next answer, and would run the fault twice.
  at("confirm-yes").onclick = () => inject(fault.name, description);
  dialog.showModal();
}

async function inject(name, description) {
  const answer = await fetch(`faults/${name}`, {
    method: "POST",
    headers: { "Content-Type": "application/json" },
    body: JSON.stringify({ description }),
  });
  refusal = answer.ok ? "" : await answer.text();
  await look();
  // The probes stay in view.
  at(refusal ? "notice" : "injected").focus({ preventScroll: !refusal });
}

let refusal = "";

function outcome(result) {
  const rows = Object.entries(result.probes).map(([name, probe]) => {
    const goal = result.goals[name];
    const missed = result.missed.includes(name);
    return make("tr", {}, make("th", { scope: "row" }, name),
      make("td", { class: missed ? "bad" : "" }, duration(probe.lost)),
      make("td", {}, goal === undefined ? "" : `≤ ${goal} s`));
  });
  const head = ["client", "lost service", "goal"].map((word) => make("th", { scope: "col" }, word));
  return [
    make("table", {}, make("thead", {}, make("tr", {}, ...head)), make("tbody", {}, ...rows)),
    make("p", {}, result.well === null ? "" : `Healthy again after ${duration(result.well)}. `,
      `${result.acknowledged} writes confirmed, ${result.lost} lost.`),
    ...(result.limitation ? [make("p", {}, `Limitation: ${result.limitation}.`)] : []),
    ...result.hands.map((one) => make("p", {}, `Operator action: ${one}`)),
  ];
}

function course(injected) {
  if (!injected) return [];
  const passed = injected.result?.limitation ? "was inconclusive" : "was survived";
  const word = injected.running ? "is running" : injected.result?.ok ? passed : `failed${injected.result ? `: ${injected.result.problem}` : ""}`;
  const good = injected.running || injected.result?.ok;
  return [
    make("h2", { class: good ? "" : "bad" }, `${injected.fault} ${word}`),
    make("p", { class: "quiet" }, injected.description),
    make("pre", { id: "course", tabindex: "0", "aria-label": "Events" }, injected.lines.join("\n")),
    ...(injected.result ? outcome(injected.result) : []),
  ];
}

// --- the whole page

const WORDS = {
  looking: "Looking", healthy: "Healthy", degraded: "Degraded", failed: "Failed", unknown: "Unknown",
  down: "Not up", gone: "Dashboard ended",
};

function condition(state) {
  if (!state.up) return "down";
  if (!state.report) return "looking";
  return state.report.health;
}

function notice(state) {
  if (refusal) return [make("h2", {}, "Not begun"), make("p", {}, refusal)];
  if (!state.up) {
    return [
      make("h2", {}, `${state.stack} is not up`),
      make("pre", { tabindex: "0" }, make("code", {}, `./halab up --stack ${state.stack}`)),
      make("p", { class: "quiet" }, state.why),
    ];
  }
  if (!state.report) return [make("p", {}, state.why || "Checking every node; the first answers take some seconds.")];
  const told = state.troubles.slice(0, TOLD);
  if (state.troubles.length > TOLD) told.push(`and ${state.troubles.length - TOLD} more, below`);
  if (!told.length) return [];
  return [make("ul", {}, ...told.map((one) => make("li", {}, one))), make("p", {}, "Next: ", make("code", {}, state.next))];
}

function verdict(name) {
  document.body.dataset.state = name;
  if (at("verdict").textContent !== WORDS[name]) at("verdict").textContent = WORDS[name];
}

async function render(state) {
  const name = condition(state);
  verdict(name);
  document.title = `${state.stack}: ${WORDS[name].toLowerCase()}`;
  at("stack").textContent = state.stack;
  at("about").textContent = `${state.variant === state.stack ? "" : `${state.variant}, `}OpenStack in ${state.nodes} ${state.containers ? "containers" : "VMs"}`;
  at("age").textContent = state.age === null ? "" : `seen ${ago(state.age)}`;
  const told = notice(state);
  show("notice", [refusal, state.up, state.why, state.troubles, state.next, !state.report], () => told);
  at("notice").hidden = !told.length;
  at("live").hidden = !state.report;
  show("injected", state.injected, course);
  at("injected").hidden = !state.injected;
  at("course")?.scrollTo(0, 1e6);
  if (!state.report) return;
  latest = state;
  showClients();
  show("nodes", state.report, nodes);
  show("services", state.report, services);
  show("limits", state.report, limits);
  at("limits-section").hidden = !state.report.limits.length;
  const busy = Boolean(state.injected?.running);
  at("faults-note").textContent = busy ? "one fault at a time" : name === "healthy"
    ? "after a confirmation" : "only while the cloud is healthy";
  show("faults", { faults: state.faults, hits: state.hits, busy }, faults);
  await topology(state);
}

async function look() {
  const answer = await fetch("state").catch(() => null);
  if (answer?.ok) return render(await answer.json());
  verdict("gone");
  at("age").textContent = "./halab dashboard starts another";
}

async function watch() {
  setTimeout(watch, EVERY);
  if (!document.hidden) await look();
}

watch();
