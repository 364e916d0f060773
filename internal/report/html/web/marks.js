// What every chart over time shows beside its lines: when faults were in force, when another
// node began to lead, and what expectations allow.
import { colour, hatch, lineColour } from "./colours.js";

/** @typedef {import("./data.js").Data} Data */
/** @typedef {import("./data.js").Chart} Chart */

const font = () => `${11 * devicePixelRatio}px system-ui, sans-serif`;

/**
 * @param {uPlot} u
 * @param {number} t
 * @returns {number}
 */
const across = (u, t) => {
	const { left, width } = u.bbox;
	return Math.min(Math.max(u.valToPos(t, "x", true), left), left + width);
};

/**
 * Shades the times of faults, behind the lines.
 * @param {uPlot} u
 * @param {Data} data
 */
export function drawFaults(u, data) {
	const { ctx } = u;
	const { top, height } = u.bbox;
	ctx.save();
	for (const f of data.faults) {
		const from = across(u, f.start);
		const wide = Math.max(across(u, f.end) - from, devicePixelRatio);
		for (const fill of [colour("fault"), hatch(ctx, colour("hatch"))]) {
			ctx.fillStyle = fill;
			ctx.fillRect(from, top, wide, height);
		}
	}
	ctx.restore();
}

/**
 * Names the faults where they begin, each below the one before it.
 * @param {uPlot} u
 * @param {Data} data
 */
export function nameFaults(u, data) {
	const { ctx } = u;
	const { top, left, width } = u.bbox;
	const px = devicePixelRatio;
	ctx.save();
	ctx.font = font();
	ctx.textBaseline = "top";
	ctx.textAlign = "left";
	ctx.lineWidth = 3 * px;
	ctx.strokeStyle = colour("paper");
	ctx.fillStyle = colour("faultText");
	data.faults.forEach((f, i) => {
		const at = Math.max(Math.min(across(u, f.start) + 4 * px, left + width - ctx.measureText(f.text).width), left);
		const y = top + (3 + 15 * (i % 4)) * px;
		ctx.strokeText(f.text, at, y);
		ctx.fillText(f.text, at, y);
	});
	ctx.restore();
}

/**
 * Marks instants by a line, and names them at its foot.
 * @param {uPlot} u
 * @param {Data} data
 * @param {boolean} named
 */
export function drawMarks(u, data, named) {
	const { ctx } = u;
	const { top, height, left, width } = u.bbox;
	const px = devicePixelRatio;
	ctx.save();
	ctx.font = font();
	ctx.textBaseline = "bottom";
	ctx.textAlign = "left";
	ctx.lineWidth = px;
	let busy = -Infinity;
	let row = 0;
	for (const m of data.marks) {
		const x = across(u, m.at);
		ctx.strokeStyle = ctx.fillStyle = colour("mark");
		ctx.setLineDash([2 * px, 3 * px]);
		ctx.beginPath();
		ctx.moveTo(x, top);
		ctx.lineTo(x, top + height);
		ctx.stroke();
		if (!named) continue;
		const text = `${m.kind === "leader" ? "★ " : ""}${m.text}`;
		const room = ctx.measureText(text).width;
		row = x < busy ? (row + 1) % 4 : 0;
		const at = Math.min(x + 4 * px, left + width - room);
		ctx.fillText(text, at, top + height - 3 * px - 14 * px * row);
		busy = at + room + 8 * px;
	}
	ctx.restore();
}

/**
 * Draws the limit of each expectation as a line over the time that it is about.
 * @param {uPlot} u
 * @param {Chart} chart
 */
export function drawLimits(u, chart) {
	const { ctx } = u;
	const { top, height, left, width } = u.bbox;
	const px = devicePixelRatio;
	const line = 15 * px;
	/** @type {{x: number, y: number, room: number}[]} */
	const texts = [];
	ctx.save();
	ctx.font = `600 ${font()}`;
	ctx.textAlign = "left";
	ctx.textBaseline = "bottom";
	ctx.lineJoin = "round";
	(chart.limits ?? []).forEach((l, i) => {
		const text = `${verdictMark(l.verdict)} ${l.text}`;
		const room = ctx.measureText(text).width;
		const by = l.value === 0; // a time by which something had to be so
		const x = across(u, by ? l.end : l.start);
		let y = by ? top + height / 2 : u.valToPos(l.value, "y", true);
		ctx.strokeStyle = ctx.fillStyle = by ? colour("ink") : lineColour(l.colour);
		ctx.lineWidth = 2 * px;
		ctx.setLineDash([7 * px, 5 * px]);
		ctx.lineDashOffset = 6 * px * i; // two at the same height are both seen
		ctx.beginPath();
		ctx.moveTo(x, by ? top : y);
		ctx.lineTo(across(u, l.end), by ? top + height : y);
		ctx.stroke();
		const at = Math.max(Math.min(x + 4 * px, left + width - room - 4 * px), left);
		y = Math.max(y - 3 * px, top + 2 * line);
		while (texts.some((t) => Math.abs(t.y - y) < line && at < t.x + t.room && t.x < at + room)) y += line + 4 * px;
		texts.push({ x: at, y, room });
		ctx.setLineDash([]);
		ctx.strokeStyle = colour("paper");
		ctx.lineWidth = 4 * px;
		ctx.strokeText(text, at, y);
		ctx.fillText(text, at, y);
	});
	ctx.restore();
}

/**
 * @param {string} verdict
 * @returns {string}
 */
const verdictMark = (verdict) => ({ pass: "✓", fail: "✗" })[verdict] ?? "?";

/**
 * Shades how many operations took how long, when. Twice as many are one step darker, so that
 * the few slow ones are seen beside the many fast ones.
 * @param {uPlot} u
 * @param {import("./data.js").Heat} heat
 */
export function drawHeat(u, heat) {
	const { ctx } = u;
	const most = Math.max(1, ...heat.counts.flat());
	ctx.save();
	ctx.fillStyle = colour("line0");
	heat.counts.forEach((column, i) => {
		const from = Math.floor(across(u, i * heat.width));
		const to = Math.floor(across(u, (i + 1) * heat.width));
		column.forEach((n, row) => {
			if (n === 0) return;
			const low = Math.floor(u.valToPos(heat.rows[row], "y", true));
			const high = Math.floor(u.valToPos(heat.rows[row + 1], "y", true));
			ctx.globalAlpha = 0.12 + (0.88 * Math.log2(n + 1)) / Math.log2(most + 1);
			ctx.fillRect(from, high, to - from, low - high);
		});
	});
	ctx.restore();
}
