// The runs of a folder: a table that is searched and sorted here, and those that are chosen on one
// time axis. What is chosen stands in the page's address, so that it can be passed on.
import { draw } from "./chart.js";
import { lineColour } from "./colours.js";
import { show } from "./units.js";

/** @typedef {import("./data.js").Run} Run */

/** @template {HTMLElement} T @param {string} id @param {new () => T} type @returns {T} */
function find(id, type) {
	const at = document.getElementById(id);
	if (!(at instanceof type)) throw new Error(`the page has no ${id}`);
	return at;
}

const form = find("form", HTMLFormElement);
const body = find("runs", HTMLTableElement).tBodies[0];
const trouble = find("trouble", HTMLElement);
const jump = find("jump", HTMLButtonElement);
const most = 6; // runs side by side, as the server draws them

/** What is shown, apart from what the form's fields hold. */
let sort = "-started";
/** @type {string[]} */
let chosen = [];
/** @type {Run[]} */
let runs = [];

/**
 * Makes an element with text in it, which stays text.
 * @param {string} tag
 * @param {string} text
 * @param {string} [name] its class
 * @returns {HTMLElement}
 */
function element(tag, text, name = "") {
	const at = document.createElement(tag);
	at.textContent = text;
	at.className = name;
	return at;
}

/** @param {string} verdict */
const verdictWords = (verdict) => ({ pass: "✓ PASS", fail: "✗ FAIL", violation: "✗ VIOLATION", inconclusive: "? INCONCLUSIVE", running: "… running", elsewhere: "→ elsewhere" })[verdict] ?? "? no verdict";

/**
 * @param {Run} run
 * @returns {HTMLTableRowElement}
 */
function row(run) {
	const tr = document.createElement("tr");
	const choose = element("td", "", "choose");
	const scenario = element("td", "", "scenario");
	if (run.verdict === "elsewhere") scenario.textContent = run.run;
	else {
		const box = document.createElement("input");
		box.type = "checkbox";
		box.value = run.run;
		box.ariaLabel = `show ${run.run} side by side with others`;
		choose.append(box);
		const link = document.createElement("a");
		link.href = `runs/${encodeURIComponent(run.run)}/report.html`;
		link.textContent = run.scenario || run.run;
		scenario.append(link, element("small", run.run), element("small", run.target));
		for (const setting of run.settings ?? []) scenario.append(element("small", setting, "setting"));
	}
	const what = element("td", run.headline, "what");
	for (const text of run.notes ?? []) what.append(element("small", text, "lacks"));
	if (run.cause) what.append(element("small", `Diagnosis: ${run.cause}`));
	for (const text of run.lacks) what.append(element("small", `Missing: ${text}`, "lacks"));
	const time = element("td", run.started.replace(" UTC", ""), "time");
	tr.append(choose, time, scenario, element("td", verdictWords(run.verdict), `result ${run.verdict}`), what, element("td", run.factor ? `${run.at_least ? ">" : ""}${show(run.factor, "")}x` : "", "number factor"));
	return tr;
}

/** @type {Map<string, {run: string, text: string, row: HTMLTableRowElement, box: HTMLInputElement | null}>} */
const rows = new Map();

/** Makes rows of the runs that are new or have changed. */
function update() {
	for (const run of runs) {
		const text = JSON.stringify(run);
		if (rows.get(run.run)?.run === text) continue;
		const tr = row(run);
		rows.set(run.run, { run: text, text: text.toLowerCase(), row: tr, box: tr.querySelector("input") });
	}
}

/** Shows the runs that are looked for, in their order. */
function list() {
	const data = new FormData(form);
	const words = String(data.get("text")).toLowerCase().split(/\s+/);
	const scenario = data.get("scenario");
	const verdict = data.get("verdict");
	const down = sort.startsWith("-");
	const by = /** @type {"started" | "scenario" | "verdict" | "factor"} */ (sort.replace("-", ""));
	/** @param {Run} a @param {Run} b */
	const order = (a, b) => (a[by] < b[by] ? -1 : a[by] > b[by] ? 1 : 0);
	const sorted = runs.toSorted(down ? (a, b) => order(b, a) : order);
	let seen = 0;
	const all = sorted.flatMap((run) => {
		const known = rows.get(run.run);
		if (!known) return [];
		const hit = (!scenario || run.scenario === scenario) && (!verdict || (run.verdict || "none") === verdict) && words.every((word) => known.text.includes(word));
		if (known.row.hidden === hit) known.row.hidden = !hit;
		seen += Number(hit);
		if (known.box) {
			known.box.checked = chosen.includes(run.run);
			known.box.disabled = !known.box.checked && chosen.length >= most;
		}
		return [known.row];
	});
	const there = [...body.rows];
	if (all.length !== there.length || all.some((tr, i) => tr !== there[i])) {
		const focused = document.activeElement;
		body.replaceChildren(...all);
		if (focused instanceof HTMLElement && body.contains(focused)) focused.focus();
	}
	find("count", HTMLElement).textContent = runs.length === 0 ? "No runs yet." : `${seen} of ${runs.length} runs`;
	for (const button of form.querySelectorAll("button")) {
		const th = button.parentElement;
		if (button.dataset.sort === by) th?.setAttribute("aria-sort", down ? "descending" : "ascending");
		else th?.removeAttribute("aria-sort");
	}
}

/** Offers the values that there are. */
function offer() {
	for (const name of /** @type {("scenario" | "verdict")[]} */ (["scenario", "verdict"])) {
		const select = form.elements.namedItem(name);
		if (!(select instanceof HTMLSelectElement)) continue;
		const now = wanted.get(name) ?? select.value;
		const values = [...new Set(runs.map((run) => run[name] || (name === "verdict" ? "none" : "")))].filter(Boolean).sort();
		select.replaceChildren(new Option("all", ""), ...values.map((v) => new Option(v, v)));
		select.value = values.includes(now) ? now : "";
		wanted.delete(name);
	}
}

/** Keeps in the address what is shown. */
function remember() {
	const state = new URLSearchParams();
	for (const [name, value] of new FormData(form)) if (value !== "") state.append(name, String(value));
	if (sort !== "-started") state.append("sort", sort);
	for (const run of chosen) state.append("run", run);
	history.replaceState(null, "", `#${state}`);
}

/** @type {(() => void)[]} */
let drawn = [];
let asked = 0;

/** Draws the chosen runs on one time axis. */
async function beside() {
	const section = find("beside", HTMLElement);
	section.hidden = jump.hidden = chosen.length < 2;
	jump.textContent = `Show ${chosen.length} runs side by side`;
	const mine = ++asked;
	const names = chosen.map((id, i) => {
		const run = runs.find((run) => run.run === id);
		const li = element("li", "");
		const colour = document.createElement("i");
		colour.style.background = lineColour(i);
		const facts = [id, run?.scenario, run?.settings?.join(", "), run?.headline, ...(run?.notes ?? [])];
		li.append(colour, element("b", `${String.fromCharCode(65 + i)} `), facts.filter(Boolean).join(" · "));
		return li;
	});
	find("chosen", HTMLElement).replaceChildren(...names);
	if (section.hidden) return;
	section.ariaBusy = "true";
	const answer = await ask(`beside.json?${new URLSearchParams(chosen.map((run) => ["run", run]))}`);
	if (mine !== asked) return; // others were chosen meanwhile
	section.ariaBusy = null;
	for (const remove of drawn) remove();
	drawn = [];
	if (!answer) return;
	/** @type {{charts: import("./data.js").Data, lacks: string[]}} */
	const { charts, lacks } = JSON.parse(answer);
	const missing = find("lacks", HTMLElement);
	missing.hidden = lacks.length === 0;
	missing.textContent = lacks.join(" ");
	drawn = charts.charts.map((chart) => draw(charts, chart, find(chart.id, HTMLElement)));
}

/**
 * Asks the server, and says so if it does not answer.
 * @param {string} path
 * @returns {Promise<string>} "" if it does not
 */
async function ask(path) {
	let text = "";
	let why = "brownout serve is not responding. This list may be stale.";
	try {
		const response = await fetch(path);
		text = await response.text();
		why = response.ok ? "" : text;
		if (!response.ok) text = "";
	} catch {
		text = ""; // why is said below
	}
	trouble.hidden = why === "";
	trouble.textContent = why;
	return text;
}

/** Takes the runs that have left the directory out of the comparison, with a note. */
function dropMissing() {
	const missing = chosen.filter((id) => !runs.some((run) => run.run === id));
	if (missing.length === 0) return;

	const note = find("missing", HTMLElement);
	note.hidden = false;
	note.textContent = `No longer in this directory, and left out of the charts: ${missing.join(", ")}.`;
	chosen = chosen.filter((id) => !missing.includes(id));
	remember();
	beside();
}

let before = "";

/** Looks for new runs. */
async function look() {
	const text = await ask("runs.json");
	if (text && text !== before) {
		before = text;
		const { folder, runs: all } = JSON.parse(text);
		runs = all;
		find("folder", HTMLElement).textContent = `in ${folder}`;
		offer();
		dropMissing();
		update();
		list();
	}
}

form.addEventListener("submit", (e) => e.preventDefault());
form.addEventListener("input", (e) => {
	const box = e.target;
	const choice = box instanceof HTMLInputElement && box.type === "checkbox";
	if (choice) chosen = box.checked ? [...chosen, box.value] : chosen.filter((run) => run !== box.value);
	list();
	remember();
	if (choice) beside();
});
form.addEventListener("click", (e) => {
	const by = e.target instanceof HTMLElement && e.target.dataset.sort;
	if (!by) return;
	const first = by === "scenario" || by === "verdict" ? by : `-${by}`;
	sort = sort === first ? (first === by ? `-${by}` : by) : first;
	list();
	remember();
});
jump.addEventListener("click", () => find("beside", HTMLElement).scrollIntoView());
matchMedia("(prefers-color-scheme: dark)").addEventListener("change", beside);

const wanted = new Map(new URLSearchParams(location.hash.slice(1)));
const text = form.elements.namedItem("text");
if (text instanceof HTMLInputElement) text.value = wanted.get("text") ?? "";
sort = wanted.get("sort") ?? sort;
chosen = new URLSearchParams(location.hash.slice(1)).getAll("run").slice(0, most);
await look();
if (chosen.length > 0) beside();
setInterval(() => document.hidden || look(), 3000);
document.documentElement.dataset.ready = "yes";
