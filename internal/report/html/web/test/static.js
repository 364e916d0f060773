// Checks pages without scripts (a comparison's and a sweep's) at desktop and phone width, and prints each problem:
//
//	node static.js CHROMIUM PAGE...
//
// With SCREENSHOTS=DIR it also saves a picture of each.
import { basename, join } from "node:path";
import { pathToFileURL } from "node:url";
import { chromium } from "playwright-core";
import { fits, listen } from "./checks.js";

const [program, ...files] = process.argv.slice(2);
/** @type {string[]} */
const wrong = [];
setTimeout(() => {
	console.log("the pages took longer than three minutes");
	process.exit(1);
}, 180_000).unref();

/**
 * Returns the labels of the visible charts that are too small, cut off, or on top of each other.
 * @param {import("playwright-core").Page} page
 */
const badLabels = (page) =>
	page.evaluate(() =>
		[...document.querySelectorAll("svg")].flatMap((svg) => {
			const frame = svg.getBoundingClientRect();
			if (frame.width === 0) return [];
			const labels = [...svg.querySelectorAll("text")].map((t) => ({ text: t.textContent, at: t.getBoundingClientRect() }));
			return labels.flatMap(({ text, at }, i) => {
				if (Math.min(at.height, at.width + 8) < 10) return [`"${text}" is too small`];
				if (at.left < frame.left || at.right > frame.right || at.top < frame.top || at.bottom > frame.bottom) return [`"${text}" is cut off`];
				return labels
					.slice(0, i)
					.filter((o) => Math.min(at.right, o.at.right) - Math.max(at.left, o.at.left) > 2 && Math.min(at.bottom, o.at.bottom) - Math.max(at.top, o.at.top) > 2)
					.map((o) => `"${text}" overlaps "${o.text}"`);
			});
		}),
	);

const browser = await chromium.launch({ executablePath: program, args: ["--no-sandbox"] });
for (const file of files) {
	const page = await browser.newPage();
	const address = pathToFileURL(file).href;
	listen(page, (url) => url === address, (text) => wrong.push(`${file}: ${text}`));
	await page.goto(address);
	if ((await page.locator("img, iframe, script").count()) > 0) wrong.push(`${file}: a user's text became markup`);
	for (const width of [1280, 390]) {
		/** @param {string} text */
		const say = (text) => wrong.push(`${file}, ${width} pixels: ${text}`);
		await page.setViewportSize({ width, height: 800 });
		await fits(page, width, say);
		for (const problem of await badLabels(page)) say(problem);
		const dir = process.env.SCREENSHOTS;
		if (dir) await page.screenshot({ path: join(dir, `${basename(file, ".html")}-${width}.png`), fullPage: true });
	}
}
await browser.close();
for (const line of wrong) console.log(line);
process.exit(wrong.length > 0 ? 1 : 0);
