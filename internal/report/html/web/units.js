// Numbers in words: three digits that matter, and a unit that people know.

/** @type {Record<string, [number, string][]>} */
const steps = {
	ns: [
		[1e9, " s"],
		[1e6, " ms"],
		[1e3, " µs"],
		[1, " ns"],
	],
	per_s: [
		[1e6, "M/s"],
		[1e3, "k/s"],
		[1, "/s"],
	],
	count: [
		[1e6, "M"],
		[1e3, "k"],
		[1, ""],
	],
	share: [[0.01, " %"]],
};

/** @type {Record<string, string>} */
const singulars = { threads: "thread", goroutines: "goroutine", entries: "entry" };

/**
 * Reports whether a unit is the name of what is counted, which is longer than a symbol.
 * @param {string} unit
 * @returns {boolean}
 */
export function isCounted(unit) {
	return unit in singulars;
}

/**
 * @param {number} v
 * @returns {string}
 */
function digits(v) {
	return Math.abs(v) >= 99.95 ? v.toFixed(0) : String(Number(v.toPrecision(3)));
}

/**
 * Prints a number in the largest unit of which it has one.
 * @param {number | null | undefined} v
 * @param {string} unit
 * @returns {string}
 */
export function show(v, unit) {
	if (v === null || v === undefined || Number.isNaN(v)) return "–";
	if (isCounted(unit)) return `${show(v, "count")} ${v === 1 ? singulars[unit] : unit}`;
	if (v === 0 && unit === "ns") return "0 s";
	const known = steps[unit] ?? [[1, ""]];
	const [size, name] = known.find(([size]) => Math.abs(v) >= size * 0.9995) ?? known[known.length - 1];
	return digits(v / size) + name;
}

/**
 * Prints a time of the run, as other reports do.
 * @param {number} s
 * @returns {string}
 */
export function clock(s) {
	return `${Number(s.toFixed(3))} s`;
}
