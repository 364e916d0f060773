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
