// What all tests in a browser look at.

/** @typedef {import("playwright-core").Page} Page */
/** @typedef {(text: string) => void} Say */

/**
 * Tells of errors, and of requests to anywhere else.
 * @param {Page} page
 * @param {(url: string) => boolean} own
 * @param {Say} say
 */
export function listen(page, own, say) {
	page.on("request", (r) => own(r.url()) || say(`it asks for ${r.url()}`));
	page.on("console", (m) => say(`console: ${m.text()}`));
	page.on("pageerror", (e) => say(`error: ${e.stack}`));
	page.on("dialog", (d) => (say(`dialog: ${d.message()}`), d.dismiss()));
}

/**
 * The charts in which nothing is drawn.
 * @param {Page} page
 */
export const blank = (page) =>
	page.evaluate(() =>
		[...document.querySelectorAll(".chart")]
			.filter((at) => {
				const canvas = at.querySelector("canvas");
				const pixels = canvas?.getContext("2d")?.getImageData(0, 0, canvas.width, canvas.height).data;
				return !pixels?.some((v) => v !== 0);
			})
			.map((at) => at.id),
	);

/**
 * @param {Page} page
 * @param {number} width
 * @param {Say} say
 */
export async function fits(page, width, say) {
	const wide = await page.evaluate(() => document.documentElement.scrollWidth);
	if (wide > width) say(`it is ${wide} pixels wide`);
}

/**
 * Makes every canvas remember the boxes of the text on it. Call it before the page loads.
 * @param {Page} page
 */
export const recordText = (page) =>
	page.addInitScript(() => {
		const pen = CanvasRenderingContext2D.prototype;
		const { fillText, clearRect } = pen;
		pen.clearRect = function (...args) {
			this.canvas.dataset.texts = "[]";
			clearRect.apply(this, args);
		};
		pen.fillText = function (text, x, y) {
			const m = this.measureText(text);
			const box = { text, left: x - m.actualBoundingBoxLeft, right: x + m.actualBoundingBoxRight, top: y - m.actualBoundingBoxAscent, bottom: y + m.actualBoundingBoxDescent };
			this.canvas.dataset.texts = JSON.stringify([...JSON.parse(this.canvas.dataset.texts ?? "[]"), box]);
			fillText.call(this, text, x, y);
		};
	});

/**
 * Returns the labels of charts and diagrams that overlap another or leave their figure, and the lists that scroll
 * sideways. It needs recordText.
 * @param {Page} page
 */
export const collisions = (page) =>
	page.evaluate(() => {
		/** @type {string[]} */
		const out = [];
		for (const figure of document.querySelectorAll(".chart, figure")) {
			const boxes = [...figure.querySelectorAll(".label, svg text")].map((at) => ({ text: at.textContent, ...at.getBoundingClientRect().toJSON() }));
			const canvas = figure.querySelector("canvas");
			const { x = 0, y = 0 } = canvas?.getBoundingClientRect() ?? {};
			for (const t of JSON.parse(canvas?.dataset.texts ?? "[]")) boxes.push({ text: t.text, left: x + t.left, right: x + t.right, top: y + t.top, bottom: y + t.bottom });
			const name = figure.id || figure.querySelector("b")?.textContent;
			boxes.forEach((a, i) => {
				if (a.left < 0 || a.right > innerWidth) out.push(`${name}: "${a.text}" leaves the page`);
				const b = boxes.slice(0, i).find((b) => a.left < b.right - 0.5 && b.left < a.right - 0.5 && a.top < b.bottom - 0.5 && b.top < a.bottom - 0.5);
				if (b) out.push(`${name}: "${a.text}" overlaps "${b.text}"`);
			});
		}
		for (const at of document.querySelectorAll(".rows, nav, pre")) {
			if (at.scrollWidth > at.clientWidth + 1) out.push(`${at.closest("section")?.id} scrolls sideways`);
		}
		return out;
	});
