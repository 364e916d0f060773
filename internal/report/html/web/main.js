// Reads the page's data and draws each chart when it is scrolled to.
import { draw } from "./chart.js";
import { startFlames } from "./flame.js";
import { showLogAt, startLists } from "./logs.js";

/** @typedef {import("./data.js").Data} Data */

/** @returns {Promise<Data>} */
async function read() {
	const packed = document.getElementById("data")?.textContent ?? "";
	const bytes = Uint8Array.from(atob(packed.trim()), (c) => c.charCodeAt(0));
	const text = new Blob([bytes]).stream().pipeThrough(new DecompressionStream("deflate-raw"));
	return JSON.parse(await new Response(text).text());
}

/**
 * Draws what is on the screen, and the rest when it comes there.
 * @param {Data} data
 * @returns {Promise<void>} fulfilled when that is drawn with which the page begins
 */
function start(data) {
	/** @type {Map<Element, () => void>} */
	const drawn = new Map();
	/** @type {Map<Element, () => () => void>} */
	const waiting = new Map();
	for (const chart of data.charts) {
		const at = document.getElementById(chart.id);
		if (!at) continue;
		at.style.minHeight = `${at.dataset.height}px`; // so that nothing moves when it is drawn
		waiting.set(at, () => draw(data, chart, at));
	}
	/** @param {Element} at */
	const show = (at) => {
		const make = waiting.get(at);
		if (make && !drawn.has(at)) drawn.set(at, make());
	};
	const again = () => {
		const all = [...drawn];
		drawn.clear();
		for (const [at, remove] of all) {
			remove();
			show(at);
		}
	};
	for (const at of [...waiting.keys()].slice(0, 1)) show(at); // the main chart, also below the fold
	/** @type {Promise<void>} */
	const first = new Promise((done) => {
		/** @param {IntersectionObserverEntry[]} entries */
		const look = (entries) => {
			for (const e of entries) if (e.isIntersecting) show(e.target);
			done();
		};
		const seen = new IntersectionObserver(look, { rootMargin: "200px" });
		for (const at of waiting.keys()) seen.observe(at);
		if (waiting.size === 0) done();
	});
	matchMedia("(prefers-color-scheme: dark)").addEventListener("change", again);
	// Paper is white, and has no scroll bar.
	addEventListener("beforeprint", () => {
		document.documentElement.dataset.theme = "light";
		document.documentElement.dataset.paper = "yes";
		for (const at of waiting.keys()) show(at);
		again();
	});
	addEventListener("afterprint", () => {
		delete document.documentElement.dataset.theme;
		delete document.documentElement.dataset.paper;
		again();
	});
	startFlames(data.flames ?? []);
	showLogAt(data.faults[0]?.start);
	document.documentElement.dataset.ready = "yes";
	return first;
}

/**
 * Holds back the page's load event, after which programs take pictures and print: as long as a
 * frame's document is open, the page counts as loading.
 * @returns {() => void} lets it happen
 */
function holdLoad() {
	const frame = document.createElement("iframe");
	frame.hidden = true;
	document.body.append(frame);
	frame.contentDocument?.open();
	return () => {
		frame.contentDocument?.close();
		frame.remove();
	};
}

/** Waits until the words are on the screen: reading them must not wait for the charts. */
const painted = () => new Promise((done) => requestAnimationFrame(() => setTimeout(done)));

/** Reports whether the page is in its run's directory, on a disk or on a server. A mailed copy is not. */
function isInRunDirectory() {
	const [parent, directory, file] = location.pathname.split("/").slice(-3);
	const ownDirectory = document.documentElement.dataset.directory;
	const isOfRun = parent === "runs" || decodeURIComponent(directory ?? "") === ownDirectory;
	return isOfRun && file === "report.html";
}

if (!isInRunDirectory()) document.querySelectorAll(".beside").forEach((link) => link.removeAttribute("href"));
startLists();
const loaded = holdLoad();
painted().then(read).then(start).finally(loaded);
