// Makes the lists of events and log lines searchable, and ties them to the charts' time axis.
import { pointAt } from "./chart.js";

/**
 * Returns the run time of the row that an event is in.
 * @param {Event} e
 * @returns {number} in seconds; NaN if the row has none
 */
function timeOfRow(e) {
	const row = e.target instanceof Element ? e.target.closest("li") : null;
	return Number(row?.dataset.at ?? Number.NaN);
}

/**
 * Scrolls a list so that a row is in its middle.
 * @param {HTMLElement} list
 * @param {HTMLElement} row
 */
function centre(list, row) {
	list.scrollTop = row.offsetTop - list.clientHeight / 2;
}

/**
 * Marks a row of the log: the line at a place, the event at a time, the first visible row after it, or the last one.
 * @param {HTMLElement} list
 * @param {number} t
 * @param {string} [place] a node and a line of its log, as in "n1 stderr.log:12"
 */
function goTo(list, t, place) {
	const timed = [...list.querySelectorAll("li")].filter((row) => row.dataset.at);
	const line = timed.find((row) => `${row.querySelector("b")?.textContent} ${row.querySelector("i")?.textContent}` === place);
	const visible = timed.filter((row) => !row.hidden);
	const event = visible.find((row) => row.classList.contains("event") && Number(row.dataset.at) === t);
	const row = line ?? event ?? visible.find((row) => Number(row.dataset.at) >= t) ?? visible.at(-1);

	list.querySelector(".here")?.classList.remove("here");
	if (!row) return;
	row.hidden = false;
	row.classList.add("here");
	centre(list, row);
}

/**
 * Brings the log onto the screen at a time. The browser's Back button then returns to where the reader was.
 * @param {HTMLElement} list
 * @param {number} t
 * @param {string} [place] see goTo
 */
function openLog(list, t, place) {
	if (!list.querySelector("[data-at]")) return;
	goTo(list, t, place);
	location.assign(`#${list.id}`);
}

/**
 * Shows the lines that contain all words of the search. Events stay, to show where in the run the lines are.
 * @param {HTMLElement} list
 */
function filterLines(list) {
	const field = (/** @type {string} */ id) => /** @type {HTMLInputElement} */ (document.getElementById(id));
	const words = field("log-text").value.toLowerCase().split(/\s+/);
	const node = field("log-node").value;
	const severe = field("log-severe").checked;
	const lines = [...list.querySelectorAll("li")].filter((row) => !row.classList.contains("event"));
	for (const row of lines) {
		const text = row.querySelector("span")?.textContent?.toLowerCase() ?? "";
		const otherNode = node !== "" && row.querySelector("b")?.textContent !== node;
		row.hidden = otherNode || (severe && row.classList.contains("info")) || !words.every((word) => text.includes(word));
	}
	field("log-count").textContent = `${lines.filter((row) => !row.hidden).length} of ${lines.length} lines match`;
}

/**
 * Opens the log at the moment in the page's address, as in "#at=3.2&line=n1+stderr.log:12". Without one, it scrolls the
 * log to a time, past what the nodes logged while they started.
 * @param {number | undefined} t
 */
export function showLogAt(t) {
	const list = document.getElementById("log-lines");
	if (!list) return;

	const moment = new URLSearchParams(location.hash.slice(1));
	if (moment.has("at")) {
		goTo(list, Number(moment.get("at")), moment.get("line") ?? undefined);
		list.scrollIntoView({ block: "center" });
	} else if (t !== undefined) goTo(list, t);
}

export function startLists() {
	for (const list of document.querySelectorAll("ol")) {
		if (!list.classList.contains("rows")) continue;
		list.addEventListener("mouseover", (e) => Number.isNaN(timeOfRow(e)) || pointAt(timeOfRow(e)));
		const culprit = list.querySelector(".culprit");
		if (culprit instanceof HTMLElement) centre(list, culprit);
	}
	const list = document.getElementById("log-lines");
	if (!list) return;
	document.getElementById("log-filters")?.addEventListener("input", () => filterLines(list));
	document.addEventListener("picktime", (e) => e instanceof CustomEvent && openLog(list, e.detail));
	document.addEventListener("click", (e) => {
		const moment = e.target instanceof Element ? e.target.closest(":is(#events, .story, .excerpt) [data-at]") : null;
		if (!moment || getSelection()?.toString()) return;
		e.preventDefault();
		openLog(list, Number(moment.getAttribute("data-at")), moment.getAttribute("data-place") ?? undefined);
	});
}
