// Opens pages as their readers do, and says what is wrong with them, a line each:
//
//	node browser.js CHROMIUM PAGE...
//
// It looks at them on a phone and on a desk, in light and dark, uses mouse and keyboard, and
// prints them. That a page asks for nothing but itself is looked at all the time.
import { pathToFileURL } from "node:url";
import { chromium } from "playwright-core";
import { blank, fits, listen } from "./checks.js";

const [program, ...files] = process.argv.slice(2);
/** @type {string[]} */
const wrong = [];
// A page that never ends would keep a CPU busy for ever, also after the test.
setTimeout(() => {
	console.log("the pages took longer than three minutes");
	process.exit(1);
}, 180_000).unref();
const browser = await chromium.launch({ executablePath: program, args: ["--no-sandbox"] });

/**
 * @param {import("playwright-core").Page} page
 * @param {(text: string) => void} say
 */
async function use(page, say) {
	const legend = page.locator("#response .u-value").first();
	const chart = page.locator("#response .u-over");
	const before = await legend.textContent();
	await chart.hover({ position: { x: 60, y: 40 } });
	const hovered = await legend.textContent();
	if (hovered === before) say("the mouse over the chart shows no value");
	await page.locator("#response").focus();
	await page.keyboard.press("ArrowRight");
	if ((await legend.textContent()) === hovered) say("the arrow keys do not move the cursor");
	await page.keyboard.press("End");
	if ((await page.locator("#reading").textContent()) === "") say("a screen reader is not told what the cursor is at");
	const small = page.locator(".cell .now").first();
	if ((await small.count()) > 0 && (await small.textContent()) === "") say("the nodes' charts do not share the cursor");
}

for (const file of files) {
	for (const [width, height, colorScheme] of /** @type {[number, number, "light" | "dark"][]} */ ([[1280, 720, "light"], [390, 844, "dark"]])) {
		/** @param {string} text */
		const say = (text) => wrong.push(`${file}, ${width} pixels, ${colorScheme}: ${text}`);
		const page = await browser.newPage({ viewport: { width, height }, colorScheme });
		const address = pathToFileURL(file).href;
		listen(page, (url) => url === address, say);
		await page.goto(address);
		if ((await page.locator(".chart canvas").count()) === 0) say("no chart is drawn when the page has loaded: a program's picture or print of it lacks them");
		await page.waitForSelector("html[data-ready]", { state: "attached", timeout: 20_000 });
		const paint = await page.evaluate(() => performance.getEntriesByName("first-contentful-paint")[0]?.startTime);
		console.error(`${file}, ${width} pixels: first paint after ${paint?.toFixed(0)} ms`);
		for (const chart of await page.locator(".chart").all()) {
			await chart.scrollIntoViewIfNeeded();
			await chart.locator("canvas").waitFor({ timeout: 20_000 });
		}
		for (const id of await blank(page)) say(`nothing is drawn in ${id}`);
		await fits(page, width, say);
		if ((await page.locator("img, iframe, main a").count()) > 0) say("text of users became markup");
		await use(page, say);
		await page.pdf();
		await page.close();
	}
}
await browser.close();
for (const line of wrong) console.log(line);
process.exitCode = wrong.length > 0 ? 1 : 0;
