"use strict";
// Shows the Report of report.go. All text reaches the document as text nodes: the content security
// policy forbids every way of parsing a string as HTML.

const pollEvery = 2000;
const requestTimeout = 8000;
const oldAfter = 12000; // longer than a report takes with a dead store and a dead member
const recentChanges = 4;

let report = null; // the last one received
let clockOffset = 0; // the agent's clock minus ours
let failure = ""; // why the last request failed

// ---- Elements

const byID = id => document.getElementById(id);

function build(element, attributes, children) {
  for (const [name, value] of Object.entries(attributes)) {
    if (name === "style") Object.assign(element.style, value);
    else if (value) element.setAttribute(name, value);
  }
  element.append(...children.flat().filter(Boolean));
  return element;
}

// el makes an element from "tag.class.class", optional attributes, and those children that exist.
function el(selector, ...children) {
  const [tag, ...classes] = selector.split(".");
  const attributes = children[0]?.constructor === Object ? children.shift() : {};
  return build(document.createElement(tag), { class: classes.join(" ").trim(), ...attributes }, children);
}

const svg = (tag, attributes, ...children) =>
  build(document.createElementNS("http://www.w3.org/2000/svg", tag), attributes, children);

// update gives parent these children. It keeps the nodes that it can, so that the focus, selected
// text and open details outlive a refresh.
function update(parent, ...children) {
  const wanted = build(document.createDocumentFragment(), {}, children).childNodes;
  const present = [...parent.childNodes];
  present.slice(wanted.length).forEach(node => node.remove());
  [...wanted].forEach((next, i) => {
    const node = present[i];
    if (!node) parent.append(next);
    else if (node.nodeName !== next.nodeName) node.replaceWith(next);
    else if (node.nodeType !== Node.TEXT_NODE) updateElement(node, next);
    else if (node.data !== next.data) node.data = next.data;
  });
}

function updateElement(node, next) {
  for (const name of node.getAttributeNames()) {
    if (name !== "open" && !next.hasAttribute(name)) node.removeAttribute(name);
  }
  for (const { name, value } of next.attributes) {
    if (node.getAttribute(name) === value) continue;
    if (name === "style") node.style.cssText = value;
    else node.setAttribute(name, value);
  }
  update(node, ...next.childNodes);
}

// Each level has its own shape, so that nothing depends on colour alone.
const circle = "M12 2a10 10 0 1 0 0 20a10 10 0 0 0 0-20";
const shapes = {
  ok: circle + "M7.5 12.5l3 3l6-6.5",
  info: circle + "M12 11v6M12 7.5v.1",
  warning: "M12 3L2 21h20zM12 10v4.5M12 17.8v.1",
  critical: "M8 2h8l6 6v8l-6 6H8l-6-6V8zM9 9l6 6M15 9l-6 6",
  unknown: circle + "M9 9.5a3 3 0 1 1 4.5 2.5q-1.5.8-1.5 2M12 17.5v.1",
};

const icon = level => svg("svg", { class: "icon " + level, viewBox: "0 0 24 24", role: "img", "aria-label": level },
  svg("path", { d: shapes[level] ?? shapes.unknown }));

// ---- Words and numbers

const agentNow = () => Date.now() + clockOffset;

const isName = word => /^(tanist|tanistctl|etcd|ttl)$/.test(word) ||
  report?.members.some(m => m.name === word) || report?.changes.some(c => c.leader === word || c.former === word);

// capitalized leaves names and identifiers as they are.
const capitalized = text => text.replace(/^[a-z]+(?=[ ,:]|$)/, w => isName(w) ? w : w[0].toUpperCase() + w.slice(1));
const sentence = text => capitalized(/[.!?]$/.test(text) ? text : text + ".");

// coded sets what is between backquotes as code, and gives large sizes a unit.
const coded = text => text.split(/`([^`]*)`/).map((part, i) =>
  i % 2 ? el("code", part) : part.replace(/\b(\d{4,}) bytes\b/g, (_, n) => bytes(Number(n))));
const prose = text => coded(sentence(text));

function bytes(n) {
  const units = ["B", "kB", "MB", "GB", "TB"];
  let unit = 0;
  for (; n >= 1024 && unit < units.length - 1; unit++) n /= 1024;
  return `${n.toFixed(unit && n < 10 ? 1 : 0)} ${units[unit]}`;
}

function span(seconds) {
  if (seconds < 120) return `${Math.max(0, Math.floor(seconds))} s`;
  if (seconds < 7200) return `${Math.floor(seconds / 60)} min`;
  return seconds < 172800 ? `${Math.floor(seconds / 3600)} h` : `${Math.floor(seconds / 86400)} days`;
}

function duration(seconds) {
  if (seconds < 1) return `${Math.round(seconds * 1000)} ms`;
  return seconds < 120 ? `${seconds.toFixed(1)} s` : span(seconds);
}

const age = time => span((agentNow() - Date.parse(time)) / 1000);
// This locale writes times as ISO 8601 does.
const timeFormat = new Intl.DateTimeFormat("sv-SE", { dateStyle: "short", timeStyle: "long" });
const localTime = time => timeFormat.format(new Date(time));
const heading = (text, count) => el("h2", text, count > 0 && el("span.muted", String(count)));

// ---- The picture

const roles = {
  leader: "Leader", standby_leader: "Standby leader", sync_standby: "Sync standby",
  quorum_standby: "Quorum standby", replica: "Replica", gone: "Gone", unknown: "Role unknown",
};
const leads = m => m.role === "leader" || m.role === "standby_leader";
const isSynchronous = m => m.role === "sync_standby" || m.role === "quorum_standby";
const anchor = m => "member-" + encodeURIComponent(m.name);
const standbysOf = m => report.members.filter(other => other.upstream === m.name);
const depthOf = m => 1 + Math.max(0, ...standbysOf(m).map(depthOf));

// shortName lets the middle of a long name go, as members often differ only at its end.
function shortName(name) {
  const letters = [...name];
  const tail = letters.splice(-6);
  return el("span.name", el("b.cut", letters.join("")), el("b", tail.join("")));
}

const isSound = m => m.state === "running" || m.state === "streaming";

function cardFigure(m) {
  if (m.role === "gone") return m.gone_since ? "for " + age(m.gone_since) : "";
  if (!isSound(m)) return m.state;
  if (leads(m)) return m.timeline ? "timeline " + m.timeline : "";
  return m.lag === undefined ? "lag unknown" : m.lag ? bytes(m.lag) + " behind" : "no lag";
}

function card(m) {
  const kind = leads(m) ? "leads" : isSynchronous(m) ? "synchronous" : m.role;
  const tone = isSound(m) || m.level === "ok" ? "muted" : "toned";
  return el(`a.card.${kind}.${m.level}`, { href: "#" + anchor(m), title: m.name, "data-name": m.name },
    el("span", shortName(m.name), el("span.end"), icon(m.level)),
    el("span", el("span.role", roles[m.role]), el("span.end.cut." + tone, cardFigure(m))));
}

function branch(m) {
  const standbys = standbysOf(m);
  return el("li", card(m),
    standbys.length > 0 && el("ul", { "aria-label": "Standbys of " + m.name }, standbys.map(branch)));
}

// drawPicture lays the members out from left to right, or as an indented list if that does not fit.
function drawPicture() {
  const roots = report.members.filter(m => !m.upstream);
  const trees = roots.filter(m => leads(m) || standbysOf(m).length > 0);
  const apart = roots.filter(m => !trees.includes(m));
  const picture = byID("picture");
  const width = picture.clientWidth;
  const depth = Math.max(2, ...trees.map(depthOf));
  const cardWidth = Math.min(250, (width - (depth - 1) * width / 11) / depth);
  const indented = cardWidth < 165;
  const gap = Math.min(150, (width - depth * cardWidth) / (depth - 1));
  picture.classList.toggle("indented", indented);
  picture.classList.toggle("crowded", report.members.length > 7);
  picture.style.setProperty("--card", Math.floor(cardWidth) + "px");
  picture.style.setProperty("--gap", Math.floor(gap) + "px");
  update(byID("tree"),
    trees.length > 0 && el("ul.tree", trees.map(branch)),
    apart.length > 0 && [el("h3", "Not replicating"), el("ul.apart", apart.map(m => el("li", card(m))))],
    roots.length === 0 && el("p.empty", "No member is known."));
  drawLinks(indented);
}

const linkNames = {
  synchronous: "synchronous", asynchronous: "asynchronous", broken: "not streaming", unconfirmed: "not confirmed",
};

function drawLinks(indented) {
  const origin = byID("picture").getBoundingClientRect();
  const boxes = new Map([...document.querySelectorAll(".card")].map(c => [c.dataset.name, c.getBoundingClientRect()]));
  const path = m => {
    const from = boxes.get(m.upstream), to = boxes.get(m.name);
    const x = to.left - origin.left, y = to.top + to.height / 2 - origin.top;
    if (indented) return `M${from.left - origin.left + 11} ${from.bottom - origin.top}V${y - 8}q0 8 8 8H${x}`;
    const x0 = from.right - origin.left, y0 = from.top + from.height / 2 - origin.top, middle = (x0 + x) / 2;
    return `M${x0} ${y0}C${middle} ${y0} ${middle} ${y} ${x} ${y}`;
  };
  const kinds = Object.keys(linkNames).filter(kind => report.members.some(m => m.link === kind));
  // Links share their first stretch. The synchronous ones are drawn last, on top.
  update(byID("links"), [...kinds].reverse().flatMap(kind =>
    report.members.filter(m => m.link === kind).map(m => svg("path", { class: "link " + kind, d: path(m) }))));
  update(byID("legend"), kinds.map(kind =>
    el("li", svg("svg", {}, svg("path", { class: "link " + kind, d: "M2 5H24" })), linkNames[kind])));
}

// ---- The lists

function memberFacts(m) {
  return [
    roles[m.role], m.site && "site " + m.site, m.state, m.timeline && "timeline " + m.timeline,
    m.lag > 0 && bytes(m.lag) + " behind", m.unreplayed > 0 && bytes(m.unreplayed) + " to replay", m.server,
    m.agent, ...m.notes ?? [],
  ].filter(Boolean).join(" · ");
}

// memberRow gives the obstacle of a member that looks fit. For the others the reason says it.
function memberRow(m) {
  return el("li.member", { id: anchor(m), tabindex: "-1" },
    el("div.who", icon(m.level), el("div",
      el("div.row", el("h3", m.name), m.successor && el("span.chip.ok", "can take over")), el("p.address", m.address))),
    el("div",
      el("p.reason", coded(capitalized(m.reason))),
      m.doing && el("p.small", coded(capitalized(m.doing))),
      el("p.small.muted", memberFacts(m)),
      m.barred && m.state !== "no answer" && el("p.small.muted", "Cannot take over, as it ", coded(m.barred))));
}

const message = f => [f.member && !f.message.includes(f.member) && el("b", f.member + ": "), ...prose(f.message)];

function findingRow(c) {
  return el("li.finding." + c.level, icon(c.level), el("div",
    el("p.row", el("span.kind", c.kind),
      c.since && el("time.small.end", { title: localTime(c.since) }, "for " + age(c.since))),
    c.causes.map(f => el("p", message(f))),
    c.effects && el("ul.effects", { "aria-label": "Effects" },
      c.effects.map(f => el("li", message(f), " ", el("span.kind", f.kind)))),
    c.remedies && el("div.remedy",
      c.remedies.map((text, i) => el("p", el("b", i ? "Also: " : "What to do: "), prose(text))))));
}

const total = change => change.phases.reduce((sum, phase) => sum + phase.seconds, 0);

// changeRow draws its bar to the scale on which longest seconds fill the row.
function changeRow(c, longest) {
  const precision = c.precision === "measured" ? "" : c.precision + " ";
  return el("li.change",
    el("h3", c.former && c.former !== c.leader ? `${c.former} → ${c.leader}` : c.leader),
    el("p.small.muted", `${age(c.at)} ago · `, el("time", { datetime: c.at }, localTime(c.at)),
      ` · timeline ${c.timeline}`),
    el("p.cause", sentence(c.cause)),
    c.phases.length > 0 && [
      el("p.small.outage", el("b", capitalized(precision + duration(total(c)))), " without a primary"),
      el("div.track", el("div.bar", { style: { width: `${100 * Math.min(1, total(c) / longest)}%` } },
        c.phases.map(p => el("span." + p.name, { style: { flexGrow: 1000 * p.seconds / total(c) } })))),
      el("p.row.small.muted.phases", c.phases.map(p =>
        el("span." + p.name, el("span.dot"), `${p.name} ${duration(p.seconds)}`))),
    ]);
}

function drawLists() {
  const { members, cards, changes } = report;
  update(byID("members"), heading("Members", members.length), el("ul.list", members.map(memberRow)));
  byID("findings").classList.toggle("urgent", cards.some(c => c.level !== "info"));
  update(byID("findings"), heading("Findings", cards.length),
    cards.length > 0 ? el("ul.list", cards.map(findingRow)) : el("p.empty", "No findings."));
  const visible = document.querySelector("#changes details[open]") ? changes : changes.slice(0, recentChanges);
  const longest = Math.max(0.001, ...visible.map(total));
  const rows = changes.map(c => changeRow(c, longest));
  const earlier = rows.splice(recentChanges);
  update(byID("changes"), heading("Changes of leader", changes.length),
    rows.length > 0 ? el("ol", rows) : el("p.empty", "No change of leader is recorded."),
    changes.some(c => c.phases.length > 0) && el("p.small.muted",
      "Durations end at the promotion. Commits may have waited longer for a synchronous standby."),
    earlier.length > 0 && el("details", el("summary", `${earlier.length} earlier`), el("ol", earlier)));
}

// ---- The verdict, and the age of the data

// isSilent reports whether the agent has stopped answering. A browser delays the requests of a
// hidden page, so there only a failure counts.
const isSilent = () => failure !== "" || !document.hidden && agentNow() - Date.parse(report.at) > oldAfter;

const headline = v => (v.writes ? v.writes.text + ". " : "") + v.headline;

function currentVerdict() {
  if (!report) {
    return failure ? { level: "unknown", headline: "No data yet", detail: failure + ". The page keeps trying" }
      : { level: "unknown", headline: "Asking the members…" };
  }
  if (!isSilent()) return report.verdict;
  return {
    level: "unknown", headline: "The state of the cluster is unknown",
    detail: `This page gets no data from ${report.agent}. Its last verdict was: ${headline(report.verdict)}`,
    remedy: "Open /ui of another member, or run tanistctl list. The page keeps trying",
  };
}

// oldNotice says what is old. It hides the age from screen readers, which would repeat it.
function oldNotice() {
  const notice = (time, what, why) =>
    el("p", el("b", what, time && el("span", { "aria-hidden": "true" }, ` (${age(time)})`), ". "), sentence(why));
  const store = report.store_problem;
  if (isSilent()) {
    return notice(store ? report.store_at : report.at, "This data is old", failure || "No new report has arrived");
  }
  return store && notice(report.store_at, report.store_at ? "Roles and findings are old" : "There is no data",
    `The agent of ${report.agent} cannot read the DCS`);
}

function drawVerdict() {
  const v = currentVerdict();
  update(byID("verdict"), el("div.verdict." + v.level, icon(v.level), el("div",
    el("h2", v.writes && el("span.writes.toned." + v.writes.level, v.writes.text + ". "), el("span", v.headline)),
    v.detail && el("p", prose(v.detail)), v.reasons && el("ul", v.reasons.map(r => el("li", coded(r)))),
    v.remedy && el("p", el("b", "What to do: "), prose(v.remedy)))));
  const title = report ? `${report.cluster}: ${headline(v)}` : "tanist";
  if (document.title === title) return;
  document.title = title;
  const colour = getComputedStyle(byID("verdict").firstChild).getPropertyValue("--tone");
  byID("icon").href = "data:image/svg+xml," + encodeURIComponent(
    `<svg xmlns="http://www.w3.org/2000/svg" viewBox="-1 -1 26 26" fill="none" stroke="${colour}" stroke-width="3" ` +
    `stroke-linecap="round"><path d="${shapes[v.level]}"/></svg>`);
}

function draw() {
  drawVerdict();
  if (!report) return;
  const old = oldNotice();
  document.body.classList.toggle("old", Boolean(old));
  update(byID("old"), old);
  update(byID("cluster"), report.cluster);
  update(byID("modes"), report.modes.map(m => el("li.chip." + m.level, m.text)));
  update(byID("source"), el("span.dot." + (old ? "warning" : "ok")),
    `${old ? "Not live" : "Live"} · from ${report.agent}`);
  byID("report").hidden = false;
  drawLists();
  drawPicture();
}

// ---- Requests

async function fetchReport() {
  // The address is built from the page's own, so that any path prefix works.
  const address = location.origin + location.pathname.replace(/\/$/, "") + "/data";
  const response = await fetch(address, { signal: AbortSignal.timeout(requestTimeout) }).catch(error => {
    throw new Error(error.name === "TimeoutError" ? "The agent does not answer" : "The agent cannot be reached");
  });
  if (!response.ok) throw new Error(`The request was answered with status ${response.status}`);
  const next = await response.json().catch(() => null);
  if (!next?.verdict) throw new Error("The answer is not a report of tanist");
  return next;
}

async function poll() {
  try {
    report = await fetchReport();
    clockOffset = Date.parse(report.now) - Date.now();
    failure = "";
  } catch (error) {
    failure = error.message;
  }
  setTimeout(poll, pollEvery);
  draw();
}

draw();
poll();
setInterval(() => document.hidden || draw(), 1000);
addEventListener("resize", draw);
