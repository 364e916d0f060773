// Draws flame graphs with the root at the top. The graphs of one profile zoom together.
import { show } from "./units.js";

/** @typedef {import("./data.js").Flame} Flame */

/** Height of a frame, in pixels; page.css has the same. */
const frameHeight = 17;

/**
 * Returns the frames below a frame, with the frame itself, and where each starts in one period.
 * @param {Flame} flame
 * @param {number} root index of the frame
 * @param {number} period
 * @returns {{index: number, start: number}[]}
 */
function below(flame, root, period) {
	const top = flame.frames[root].depth;
	const next = [0]; // the start of the next frame of each depth
	const out = [];
	for (let index = root; index === root || flame.frames[index]?.depth > top; index++) {
		const frame = flame.frames[index];
		const start = next[frame.depth - top];
		next[frame.depth - top] = start + frame.time[period];
		next[frame.depth - top + 1] = start;
		out.push({ index, start });
	}
	return out;
}

/**
 * Classifies a frame by how its time changed from the first period, or by its name if there is only one.
 * @param {Flame["frames"][number]} frame
 * @param {number} period
 * @returns {string}
 */
function shade(frame, period) {
	const [before, now] = frame.time;
	if (frame.time.length > 1 && (period === 0 || !frame.differs?.length)) return "same";
	if (frame.time.length === 1) return `warm${[...frame.name].reduce((sum, c) => sum + c.charCodeAt(0), 0) % 3}`;
	return now > 3 * before ? "grew-much" : now > 1.5 * before ? "grew" : now < before / 1.5 ? "shrank" : "same";
}

/**
 * Draws the graphs of one profile into the elements of a row.
 * @param {Element} row
 * @param {Flame} flame
 * @param {number} root index of the frame that fills the width
 */
function drawFlames(row, flame, root) {
	const reading = row.querySelector(".now");
	const graphs = [...row.querySelectorAll("div")].filter((at) => at.matches(".flame"));
	/** @param {number} index */
	const describe = (index) => {
		const { name, time } = flame.frames[index];
		if (flame.profile === "goroutines") return `${name}: ${time.map((v) => +v.toPrecision(3)).join(" → ")} goroutines on average`;
		return `${name}: ${time.map((v) => show(v, "share")).join(" → ")} of one thread`;
	};
	if (reading) reading.textContent = describe(root);
	graphs.forEach((at, period) => {
		const { time, depth: top } = flame.frames[root];
		const n = flame.samples[period];
		const count = at.parentElement?.querySelector(".samples");
		const caveat = n > 0 && n < flame.minSamples ? ", so the widths are rough" : "";
		if (count) count.textContent = `n = ${n} ${n === 1 ? "sample" : "samples"}${caveat}`;
		const zoomed = root > 0 ? 1 : 0; // a row for the way back
		let rows = 1;
		/** @type {(index: number, left: number, width: number, level: number) => HTMLElement} */
		const box = (index, left, width, level) => {
			const frame = flame.frames[index];
			const out = document.createElement("button");
			out.className = shade(frame, period);
			out.title = describe(index);
			if (width > 0.02) out.textContent = frame.name.replace(/^[^(<[ ]*\//, "");
			out.tabIndex = width > 0.1 ? 0 : -1;
			Object.assign(out.style, { left: `${100 * left}%`, width: `${100 * width}%`, top: `${frameHeight * level}px` });
			out.onclick = () => {
				drawFlames(row, flame, index);
				at.querySelector("button")?.focus({ preventScroll: true });
				at.scrollTop = 0;
			};
			out.onmouseenter = () => reading && (reading.textContent = out.title);
			rows = Math.max(rows, level + 1);
			return out;
		};
		const boxes = zoomed ? [box(0, 0, 1, 0)] : [];
		for (const { index, start } of time[period] > 0 ? below(flame, root, period) : []) {
			const frame = flame.frames[index];
			const width = Math.min(frame.time[period], time[period] - start) / time[period];
			if (width > 0.001) boxes.push(box(index, start / time[period], width, frame.depth - top + zoomed));
		}
		const note = Object.assign(document.createElement("p"), { className: "read" });
		if (!(time[period] > 0)) note.textContent = "No samples.";
		note.style.paddingTop = `${frameHeight * (boxes.length > 0 ? rows : 0)}px`;
		at.replaceChildren(...boxes, note);
	});
}

/**
 * Draws the flame graphs of the selected node and period, and again when the selection changes.
 * @param {Flame[]} flames
 */
export function startFlames(flames) {
	const [node, period] = ["flame-node", "flame-period"].map((id) => document.getElementById(id));
	if (!(node instanceof HTMLSelectElement && period instanceof HTMLSelectElement)) return;
	const profiles = flames.length / node.length;
	const drawSelected = () => {
		for (const flame of flames.slice(profiles * node.selectedIndex, profiles * (node.selectedIndex + 1))) {
			const row = document.getElementById(`flames-${flame.profile}`);
			const chosen = period.selectedIndex + 1;
			/** @param {number[]} all */
			const pair = (all) => all.filter((_, i) => i === 0 || i === chosen);
			const frames = flame.frames.map((f) => ({ ...f, time: pair(f.time), differs: f.differs?.filter((i) => i === chosen) }));
			const title = row?.querySelector(".two > :nth-child(2) > small");
			if (title) title.textContent = period.value;
			if (!row) continue;
			row.hidden = Math.max(...flame.samples) < flame.minSamples;
			drawFlames(row, { ...flame, frames, samples: pair(flame.samples) }, 0);
		}
	};
	node.onchange = period.onchange = drawSelected;
	for (const link of document.querySelectorAll("a")) {
		const { flameNode, flamePeriod } = link.dataset;
		if (!flameNode || !flamePeriod) continue;
		link.onclick = () => {
			node.value = flameNode;
			period.value = flamePeriod;
			drawSelected();
		};
	}
	drawSelected();
}
