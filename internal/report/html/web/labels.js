// Places the labels of a chart so that none overlap. They are elements, which the browser measures: faults and marks
// stand in rows above the plot, and limits next to their lines or, without room there, below the chart.
import { lineColour } from "./colours.js";

/** @typedef {import("./data.js").Data} Data */
/** @typedef {import("./data.js").Chart} Chart */
/** @typedef {{from: number, to: number, text: string, title: string}} Item an interval in pixels, and its label */

const labelHeight = 14;
const rowHeight = 19; // a label and its bar
const labelGap = 6;

/** What the label of a distant limit adds, by the side of the chart beyond which the limit lies. */
const offChartNotes = { above: ", above the chart ↑", below: ", below the chart ↓", after: ", after the run →" };

/**
 * Adds labels to an element and measures them.
 * @param {HTMLElement} parent
 * @param {string[]} texts
 * @param {string} kind a class
 * @returns {{label: HTMLElement, width: number}[]}
 */
function addLabels(parent, texts, kind) {
	const labels = texts.map((text) => Object.assign(document.createElement("span"), { textContent: text, className: `label ${kind}` }));
	parent.append(...labels);
	return labels.map((label) => ({ label, width: label.offsetWidth + 1 }));
}

/**
 * Puts each item, with its label and its bar, into the first row that has room for both.
 * @param {HTMLElement} lane
 * @param {Item[]} items
 * @param {string} kind a class
 * @param {number} first the first free row
 * @param {number} most rows that the items may take
 * @returns {number} the rows taken; 0 if the items need more than most, in which case nothing is added
 */
function pack(lane, items, kind, first, most) {
	const room = lane.clientWidth;
	const labels = addLabels(lane, items.map((item) => item.text), kind);
	/** @type {number[]} */
	const ends = [];
	const places = items.map((item, i) => {
		const left = Math.max(Math.min(item.from, room - labels[i].width), 0);
		let row = ends.findIndex((end) => end <= left);
		if (row < 0) row = ends.length;
		ends[row] = Math.max(left + labels[i].width + labelGap, item.to + 2);
		return { left, top: (first + row) * rowHeight };
	});
	if (ends.length > most) {
		for (const { label } of labels) label.remove();
		return 0;
	}
	items.forEach((item, i) => {
		const { left, top } = places[i];
		const bar = Object.assign(document.createElement("i"), { className: kind, title: item.title });
		Object.assign(bar.style, { left: `${item.from}px`, width: `${item.to - item.from}px`, top: `${top + labelHeight + 1}px` });
		Object.assign(labels[i].label.style, { left: `${left}px`, top: `${top}px` });
		labels[i].label.title = item.title;
		lane.append(bar);
	});
	return ends.length;
}

/**
 * Fills the lane above a chart. Named faults get their ids; the main chart also has their short names and the marks,
 * if a few rows hold them. The list of events has every mark.
 * @param {HTMLElement} lane as wide as the plot
 * @param {Data} data
 * @param {boolean} full
 */
export function labelTimes(lane, data, full) {
	lane.replaceChildren();
	const room = lane.clientWidth;
	/** @param {number} t */
	const x = (t) => room * Math.min(Math.max((t - data.start) / (data.end - data.start || 1), 0), 1);
	const faults = data.faults.filter((f) => f.text).toSorted((a, b) => a.start - b.start);
	/** @param {boolean} long */
	const items = (long) => faults.map((f) => ({ from: x(f.start), to: x(f.end), text: (long ? f.name : f.short) ?? f.text, title: f.text }));
	let rows = (full && pack(lane, items(true), "fault", 0, 2)) || pack(lane, items(false), "fault", 0, Infinity);
	if (full) {
		const marks = data.marks.toSorted((a, b) => a.at - b.at).map((m) => {
			const text = `${m.kind === "leader" ? "★ " : ""}${m.text}`;
			return { from: x(m.at), to: x(m.at), text, title: text };
		});
		rows += pack(lane, marks, "instant", rows, Number(lane.parentElement?.dataset.markRows ?? 4));
	}
	lane.style.height = `${rows * rowHeight}px`;
}

/**
 * Counts the points of a chart's lines that a label would cover.
 * @param {uPlot} u
 * @param {number} left
 * @param {number} top
 * @param {number} width
 * @returns {number}
 */
function covered(u, left, top, width) {
	const [times, ...lines] = u.data;
	let n = 0;
	for (let i = u.posToIdx(left); i <= u.posToIdx(left + width) && i < times.length; i++) {
		for (const line of lines) {
			const v = line[i];
			if (v && Math.abs(u.valToPos(v, "y") - top - labelHeight / 2) < labelHeight / 2 + 2) n++;
		}
	}
	return n;
}

/**
 * Labels each limit once: above or below its line, wherever it covers less, or in spill if other labels are there.
 * @param {uPlot} u
 * @param {Chart} chart
 * @param {HTMLElement} spill
 */
export function labelLimits(u, chart, spill) {
	for (const old of u.over.querySelectorAll(".label")) old.remove();
	spill.replaceChildren();
	const limits = (chart.limits ?? []).filter((l, i, all) => all.findIndex((other) => other.text === l.text) === i);
	const labels = addLabels(u.over, limits.map((l) => `${{ pass: "✓", fail: "✗" }[l.verdict] ?? "?"} ${l.text}${l.off ? offChartNotes[l.off] : ""}`), "threshold");
	const [room, height] = [u.bbox.width / devicePixelRatio, u.bbox.height / devicePixelRatio];
	/** @type {{left: number, top: number, width: number}[]} */
	const taken = [];
	limits.forEach((l, i) => {
		const { label, width } = labels[i];
		label.style.color = lineColour(l.colour);
		const deadline = l.value === 0;
		const x = Math.min(u.valToPos(deadline ? l.end : l.start, "x"), room);
		const left = Math.max(deadline && x + 4 + width > room ? x - 4 - width : Math.min(x + 4, room - width), 0);
		const y = u.valToPos(l.value, "y");
		const fromEdge = [0, 1, 2, 3].map((row) => row * (labelHeight + 1));
		let tops = [y - labelHeight - 2, y + 2, y + labelHeight + 3];
		if (l.off === "below") tops = fromEdge.map((distance) => height - labelHeight - distance);
		else if (deadline || l.off) tops = fromEdge;
		/** @param {number} top */
		const free = (top) => taken.every((t) => Math.abs(t.top - top) > labelHeight || left > t.left + t.width + labelGap || t.left > left + width + labelGap);
		const top = tops.toSorted((a, b) => covered(u, left, a, width) - covered(u, left, b, width)).find((top) => top >= 0 && top + labelHeight <= height && free(top));
		if (top === undefined || width > room) {
			spill.append(label);
			return;
		}
		taken.push({ left, top, width });
		Object.assign(label.style, { left: `${left}px`, top: `${top}px` });
	});
}
