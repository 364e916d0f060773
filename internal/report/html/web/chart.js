// Draws one chart of the page's data with uPlot, and makes it usable by keyboard.
import { lineColour, colour } from "./colours.js";
import { labelLimits, labelTimes } from "./labels.js";
import { drawBounds, drawFaults, drawHeat, drawLimits, drawMarks } from "./marks.js";
import { clock, isCounted, show } from "./units.js";

/** @typedef {import("./data.js").Data} Data */
/** @typedef {import("./data.js").Chart} Chart */

/**
 * Formats one value of a line, with ">" if it is a lower bound.
 * @param {Chart} chart
 * @param {import("./data.js").Line} line
 * @param {number} i
 * @returns {string}
 */
const valueAt = (chart, line, i) => (line.bounds?.includes(i) ? ">" : "") + show(line.values[i], chart.unit);

/** All charts over time share one cursor. */
const together = uPlot.sync("time");

/** Dash patterns, which distinguish lines of one colour, and the nearest CSS border style for the legend. */
const dashes = [[], [2, 3], [6, 2, 2, 2], [4, 4], [1, 5], [8, 2]];
const borders = ["solid", "dotted", "dashed"];

/**
 * Moves the cursor of all charts over time.
 * @param {number} t in seconds
 */
export function pointAt(t) {
	for (const p of together.plots) p.setCursor({ left: p.valToPos(t, "x"), top: 10 });
}

/**
 * Announces that the reader picked a time.
 * @param {number} t in seconds
 */
const pickTime = (t) => document.dispatchEvent(new CustomEvent("picktime", { detail: t }));

/**
 * Returns the values that are far enough apart on an axis for their labels.
 * @param {number[]} values in rising order
 * @param {(v: number) => number} position in pixels
 * @param {number} space in pixels
 * @returns {number[]}
 */
function spaced(values, position, space) {
	let last = Infinity;
	return values.filter((v) => {
		const free = Math.abs(position(v) - last) >= space;
		if (free) last = position(v);
		return free;
	});
}

/**
 * Lines of a stack lie on the sum of those before them.
 * @param {Chart} chart
 * @returns {(number | null)[][]}
 */
function heights(chart) {
	const sum = chart.x.map(() => 0);
	return chart.lines.map((line) =>
		line.values.map((v, i) => {
			if (!chart.stack) return v;
			sum[i] += v ?? 0;
			return v === null ? null : sum[i];
		}),
	);
}

/**
 * Names a share of operations by what it leaves out: at 2 nines that is one of a hundred.
 * @param {number} nines
 * @returns {string}
 */
function shareName(nines) {
	return `${Number((100 * (1 - 10 ** -nines)).toPrecision(12))} %`;
}

/**
 * Returns the scale of the y axis, which holds the lines, the heat map and the limits that are near them.
 * @param {Chart} chart
 * @returns {uPlot.Scale}
 */
function vertical(chart) {
	const limits = (chart.limits ?? []).filter((l) => !l.off).map((l) => l.value).concat(chart.heat?.rows ?? []).filter((v) => v > 0);
	/** @type {uPlot.Scale["range"]} */
	const range = (_u, low, high) => {
		const all = [low, high, ...limits].filter((v) => v !== null && (v > 0 || !chart.log));
		if (all.length === 0) return chart.log ? [1e5, 1e8] : [0, 1];
		const top = Math.max(...all, chart.top ?? 0);
		if (!chart.log) return [0, (top || 1) * 1.12];
		return [Math.min(...all) / 1.5, top * 2];
	};
	return { distr: chart.log ? 3 : 1, range };
}

/**
 * The powers of ten from low to high, with 2 and 5 between them where there are few.
 * @param {number} low
 * @param {number} high
 * @returns {number[]}
 */
function ticks(low, high) {
	const between = high / low < 300 ? [1, 2, 5] : [1];
	const first = Math.floor(Math.log10(low));
	const powers = Array.from({ length: Math.ceil(Math.log10(high)) - first + 1 }, (_, i) => 10 ** (first + i));
	return powers.flatMap((power) => between.map((n) => n * power)).filter((v) => v >= low && v <= high);
}

/**
 * @param {Chart} chart
 * @returns {uPlot.Axis[]}
 */
function axes(chart) {
	const font = "11px system-ui, sans-serif";
	const common = { font, stroke: colour("soft"), grid: { stroke: colour("grid"), width: 1 }, ticks: { stroke: colour("grid"), width: 1 } };
	/** @type {uPlot.Axis} */
	const x = { ...common, size: 26, space: 60, values: (_u, at) => at.map((v) => (chart.over === "time" ? clock(v) : shareName(v))) };
	if (chart.over === "share") {
		const nines = [Math.log10(2), ...chart.x.filter((v) => v > 0 && Number.isInteger(v))];
		const perNine = (/** @type {uPlot} */ u) => (u.width - 76) / (chart.x.at(-1) || 1);
		x.splits = (u) => spaced(nines, (v) => v * perNine(u), 20 + 6 * nines.length);
	}
	/** @type {uPlot.Axis} */
	const y = { ...common, size: 58, space: chart.small ? 22 : 28, values: (_u, at) => at.map((v) => (v === null ? "" : show(v, chart.unit))) };
	if (isCounted(chart.unit)) {
		// The unit is too long for each tick, so it labels the axis. The total width stays, so that all charts line up.
		Object.assign(y, { size: 44, label: chart.unit, labelSize: 14, labelFont: y.font });
		y.values = (_u, at) => at.map((v) => (v === null ? "" : show(v, "count")));
	}
	if (chart.log) {
		y.splits = (u, _i, low, high) => spaced(ticks(low, high), (v) => ((u.height - 34) * Math.log(v)) / Math.log(high / low), 15);
		y.filter = (_u, splits) => splits;
	}
	return [x, y];
}

/**
 * A sample that is late is no gap: three slices in a row must be missing.
 * @param {uPlot} u
 * @param {number} _line
 * @param {number} _first
 * @param {number} _last
 * @param {uPlot.Series.Gaps} gaps
 * @returns {uPlot.Series.Gaps}
 */
function realGaps(u, _line, _first, _last, gaps) {
	const [a = 0, b = 0] = u.data[0];
	const least = 3.5 * (u.valToPos(b, "x", true) - u.valToPos(a, "x", true));
	return gaps.filter(([from, to]) => to - from > least);
}

/**
 * Moves the cursor with the arrow keys, and to the ends with Home and End.
 * @param {uPlot} u
 * @param {Chart} chart
 * @param {HTMLElement} at
 */
function listen(u, chart, at) {
	const timed = chart.over === "time";
	const point = timed ? pointAt : (/** @type {number} */ x) => u.setCursor({ left: u.valToPos(x, "x"), top: 10 });
	if (timed) u.over.addEventListener("click", (e) => pickTime(u.posToVal(e.clientX - u.over.getBoundingClientRect().left, "x")));
	at.tabIndex = 0;
	at.onkeydown = (e) => {
		const last = u.data[0].length - 1;
		const now = u.cursor.idx ?? (e.key === "ArrowLeft" ? last + 1 : -1);
		/** @type {Record<string, number>} */
		const next = { ArrowLeft: now - 1, ArrowRight: now + 1, Home: 0, End: last, PageUp: now - 10, PageDown: now + 10 };
		if (e.key === "Enter" && timed && now >= 0) pickTime(u.data[0][now]);
		if (!(e.key in next)) return;
		e.preventDefault();
		const i = Math.min(Math.max(next[e.key], 0), last);
		point(u.data[0][i]);
		const reading = document.getElementById("reading");
		const x = u.data[0][i];
		if (reading) reading.textContent = [timed ? clock(x) : shareName(x), ...chart.lines.map((l) => `${l.text}: ${valueAt(chart, l, i)}`)].join(", ");
	};
}

/**
 * Draws a chart into its element and returns what takes it away.
 * @param {Data} data
 * @param {Chart} chart
 * @param {HTMLElement} at
 * @returns {() => void}
 */
export function draw(data, chart, at) {
	const timed = chart.over === "time";
	const size = () => ({ width: Math.max(at.clientWidth, 80), height: Number(at.dataset.height ?? 200) });
	const values = heights(chart);
	const [lane, spill] = ["lane", "spill"].map((className) => Object.assign(document.createElement("div"), { className }));
	at.append(lane);
	const label = () => timed && !chart.small && labelTimes(lane, data, chart.names === true);
	/** @type {uPlot.Options} */
	const options = {
		...size(),
		padding: [8, 18, 0, 0],
		cursor: { drag: { x: false, y: false, click: () => {} }, sync: timed ? { key: together.key, setSeries: false } : undefined, points: { size: 6 } },
		legend: { show: !chart.small, markers: { dash: (_u, i) => borders[Math.min(chart.lines[i - 1]?.dash ?? 0, 2)] } },
		scales: { x: { time: false, range: timed ? [data.start, data.end] : undefined }, y: vertical(chart) },
		axes: axes(chart),
		series: [
			{ label: timed ? "time" : "percentile", value: (_u, v) => (v === null ? "" : timed ? clock(v) : shareName(v)) },
			...chart.lines.map((line, i) => ({
				label: line.text,
				stroke: lineColour(line.colour),
				width: chart.stack ? 0 : line.dash ? 1.5 : 2,
				gaps: realGaps,
				dash: dashes[(line.dash ?? 0) % dashes.length].map((length) => length * devicePixelRatio),
				fill: chart.stack ? lineColour(line.colour) : undefined,
				points: { show: (!chart.stack || values[i].includes(null)) && values[i].filter((v) => v !== null).length < 40, size: 4 },
				/** @type {uPlot.Series.Value} */
				value: (_u, _v, _s, at) => (at === null || at === undefined || line.values[at] === null ? "" : valueAt(chart, line, at)),
			})),
		],
		hooks: {
			drawClear: [(u) => timed && drawFaults(u, data, !chart.heat), (u) => chart.heat && drawHeat(u, chart.heat)],
			draw: [(u) => timed && drawMarks(u, data), (u) => drawBounds(u, chart), (u) => drawLimits(u, chart), (u) => labelLimits(u, chart, spill)],
			setCursor: [
				(u) => {
					const out = at.parentElement?.querySelector(".now");
					if (!out || !chart.small) return;
					const i = u.cursor.idx;
					out.textContent = i === null || i === undefined ? "" : valueAt(chart, chart.lines[0], i);
				},
			],
		},
	};
	const series = /** @type {uPlot.AlignedData} */ ([chart.x, ...values]);
	if (chart.stack) {
		// The highest is drawn first, so that each covers what is not its own.
		options.bands = values.slice(1).map((_, i) => ({ series: [i + 2, i + 1] }));
	}
	const u = new uPlot(options, series, at);
	listen(u, chart, at);
	at.append(spill);
	label();
	const resized = new ResizeObserver(() => {
		if (size().width === u.width) return;
		u.setSize(size());
		requestAnimationFrame(label); // it changes the observed height
	});
	resized.observe(at);
	return () => {
		resized.disconnect();
		u.destroy();
		at.replaceChildren();
	};
}
