// Draws what charts over time show beside their lines: faults, marks, limits and the heat map. labels.js names them.
import { colour, hatch, lineColour } from "./colours.js";

/** @typedef {import("./data.js").Data} Data */
/** @typedef {import("./data.js").Chart} Chart */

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
 * @param {boolean} hatched false for a chart whose heat map the hatching would obscure
 */
export function drawFaults(u, data, hatched) {
	const { ctx } = u;
	const { top, height } = u.bbox;
	ctx.save();
	const fills = hatched ? [colour("fault"), hatch(ctx, colour("hatch"))] : [colour("fault")];
	// Overlapping faults are shaded once, or many of them would hide the lines.
	ctx.beginPath();
	for (const f of data.faults) {
		const from = across(u, f.start);
		const wide = Math.max(across(u, f.end) - from, devicePixelRatio);
		ctx.rect(from, top, wide, height);
	}
	for (const fill of fills) {
		ctx.fillStyle = fill;
		ctx.fill();
	}
	ctx.restore();
}

/**
 * Draws a vertical line at each mark.
 * @param {uPlot} u
 * @param {Data} data
 */
export function drawMarks(u, data) {
	const { ctx } = u;
	const { top, height } = u.bbox;
	const px = devicePixelRatio;
	ctx.save();
	ctx.lineWidth = px;
	ctx.strokeStyle = colour("mark");
	ctx.setLineDash([2 * px, 3 * px]);
	ctx.beginPath();
	for (const m of data.marks) {
		ctx.moveTo(across(u, m.at), top);
		ctx.lineTo(across(u, m.at), top + height);
	}
	ctx.stroke();
	ctx.restore();
}

/**
 * Draws the limit of each expectation as a line over the interval to which it applies, and a deadline as a
 * vertical line.
 * @param {uPlot} u
 * @param {Chart} chart
 */
export function drawLimits(u, chart) {
	const { ctx } = u;
	const { top, height } = u.bbox;
	const px = devicePixelRatio;
	ctx.save();
	ctx.lineWidth = 1.5 * px;
	ctx.setLineDash([9 * px, 5 * px]);
	(chart.limits ?? []).forEach((l, i) => {
		if (l.off) return;
		const deadline = l.value === 0;
		const y = deadline ? top : u.valToPos(l.value, "y", true);
		ctx.strokeStyle = lineColour(l.colour);
		ctx.lineDashOffset = 7 * px * i; // so that two at the same height are both visible
		ctx.beginPath();
		ctx.moveTo(across(u, deadline ? l.end : l.start), y);
		ctx.lineTo(across(u, l.end), deadline ? top + height : y);
		ctx.stroke();
	});
	ctx.restore();
}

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
	ctx.fillStyle = colour("heat");
	heat.counts.forEach((column, i) => {
		const from = Math.floor(across(u, i * heat.width));
		const to = Math.floor(across(u, (i + 1) * heat.width));
		column.forEach((n, row) => {
			if (n === 0) return;
			const low = Math.floor(u.valToPos(heat.rows[row], "y", true));
			const high = Math.floor(u.valToPos(heat.rows[row + 1], "y", true));
			ctx.globalAlpha = 0.08 + (0.62 * Math.log2(n + 1)) / Math.log2(most + 1);
			ctx.fillRect(from, high, to - from, low - high);
		});
	});
	ctx.restore();
}

/**
 * Draws an arrowhead on each value that is only a lower bound.
 * @param {uPlot} u
 * @param {Chart} chart
 */
export function drawBounds(u, chart) {
	const { ctx } = u;
	const size = 4 * devicePixelRatio;
	ctx.save();
	chart.lines.forEach((line, n) => {
		if (!u.series[n + 1].show) return;
		ctx.fillStyle = lineColour(line.colour);
		for (const i of line.bounds ?? []) {
			const x = across(u, u.data[0][i]);
			const y = u.valToPos(line.values[i] ?? 0, "y", true);
			ctx.beginPath();
			ctx.moveTo(x - size, y);
			ctx.lineTo(x, y - 2 * size);
			ctx.lineTo(x + size, y);
			ctx.fill();
		}
	});
	ctx.restore();
}
