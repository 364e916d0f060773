// Opens pages as their readers do, and says what is wrong with them, a line each:
//
//	node browser.js CHROMIUM PAGE...
//
// It looks at them on a phone and on a desk, in light and dark, uses mouse and keyboard, and
// prints them. That a page asks for nothing but itself is looked at all the time.
import { pathToFileURL } from "node:url";
import { chromium } from "playwright-core";
import { blank, collisions, fits, listen, recordText } from "./checks.js";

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
	if (/[–:]/.test(await page.locator("#response .u-legend").innerText())) say("the legend shows empty values");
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

/**
 * @param {import("playwright-core").Page} page
 * @param {(text: string) => void} say
 */
async function navigate(page, say) {
	const links = await page.locator("nav a").evaluateAll((all) => all.map((a) => a.getAttribute("href")));
	const sections = await page.locator("main > section[id]").evaluateAll((all) => all.map((s) => `#${s.id}`));
	if (links.join() !== sections.join()) say(`the navigation has ${links}, and the page ${sections}`);
	const ids = await page.locator(".faults .id").allTextContents();
	const labels = (await page.locator("#response .label.fault").allTextContents()).map((text) => text.split(" ")[0]);
	const targets = await page.locator(".faults a").evaluateAll((all) => all.map((a) => a.getAttribute("href") ?? ""));
	for (const target of new Set(targets)) {
		if (!(await page.locator(target).isVisible())) say(`the table of faults leads to ${target}, which is not shown`);
	}
	if (ids.length === 0 || ids.toSorted().join() !== labels.toSorted().join()) say(`the list has the faults ${ids}, and the chart ${labels}`);
}

/**
 * The test's logs have one line with "needle", at 3 s on n2.
 * @param {import("playwright-core").Page} page
 * @param {(text: string) => void} say
 */
async function searchLogs(page, say) {
	const lines = page.locator("#log-lines li:not(.event):not([hidden])");
	await page.locator("#log-text").fill("NEEDLE");
	const found = await lines.allTextContents();
	if (found.length !== 1 || !found[0].startsWith("3.000s n2")) say(`the search finds ${found}`);
	await page.locator("#log-node").selectOption("n1");
	if ((await lines.count()) !== 0) say("the node filter keeps a line of another node");
	await page.locator("#log-node").selectOption("");
	await page.locator("#log-text").fill("");
	const event = page.locator("#events li.milestone").last();
	await event.click();
	const [wanted, shown] = [await event.getAttribute("data-at"), await page.locator("#log-lines .here").getAttribute("data-at")];
	if (wanted !== shown) say(`a click on the event at ${wanted} s goes to ${shown} s`);
	await page.locator("#log-rate .u-over").click({ position: { x: 1, y: 20 } });
	const start = Number(await page.locator("#log-lines .here").getAttribute("data-at"));
	if (!(start >= 0 && start < 1.1)) say(`a click on the start of the chart goes to ${start} s`);
}

/**
 * The test's stacks have the function "work" beside another one.
 * @param {import("playwright-core").Page} page
 * @param {(text: string) => void} say
 */
async function zoom(page, say) {
	const graph = page.locator("#flames-on .flame").first();
	const names = async () => (await graph.locator("button").allTextContents()).join();
	const before = await names();
	if (await page.locator("#flames-off").isVisible()) say("a profile with too few samples is shown");
	await graph.getByRole("button", { name: "work", exact: true }).click();
	if ((await names()) !== "all,work") say(`a click on a function shows ${await names()}`);
	await page.keyboard.press("Enter");
	if ((await names()) !== before) say("Enter does not zoom out of the flame graph");
}

for (const file of files) {
	for (const [width, height, colorScheme] of /** @type {[number, number, "light" | "dark"][]} */ ([[1280, 720, "light"], [390, 844, "dark"]])) {
		/** @param {string} text */
		const say = (text) => wrong.push(`${file}, ${width} pixels, ${colorScheme}: ${text}`);
		const page = await browser.newPage({ viewport: { width, height }, colorScheme });
		const address = pathToFileURL(file).href;
		listen(page, (url) => url === address, say);
		await recordText(page);
		await page.goto(address);
		if ((await page.locator(".chart canvas").count()) === 0) say("no chart is drawn when the page has loaded: a program's picture or print of it lacks them");
		await page.waitForSelector("html[data-ready]", { state: "attached", timeout: 20_000 });
		const paint = await page.evaluate(() => performance.getEntriesByName("first-contentful-paint")[0]?.startTime);
		console.error(`${file}, ${width} pixels: first paint after ${paint?.toFixed(0)} ms`);
		await page.evaluate(async () => {
			for (const chart of document.querySelectorAll(".chart")) {
				if (!chart.querySelector("canvas")) chart.scrollIntoView();
				while (!chart.querySelector("canvas")) await new Promise(requestAnimationFrame);
			}
		});
		for (const id of await blank(page)) say(`nothing is drawn in ${id}`);
		await fits(page, width, say);
		if ((await page.locator("img, iframe, a:not([href^='#'])").count()) > 0) say("text of users became markup");
		for (const text of await collisions(page)) say(text);
		await use(page, say);
		await navigate(page, say);
		await searchLogs(page, say);
		await zoom(page, say);
		await page.evaluate(() => document.querySelectorAll("details").forEach((d) => (d.open = true)));
		const narrower = width > 800 ? 830 : 320;
		await page.setViewportSize({ width: narrower, height });
		await page.evaluate(async () => {
			for (let frame = 0; frame < 4; frame++) await new Promise(requestAnimationFrame);
		});
		await fits(page, narrower, say);
		for (const text of await collisions(page)) say(`resized to ${narrower}: ${text}`);
		if (file === files[0] && width > 800) await page.pdf();
		await page.close();
	}
}
await browser.close();
for (const line of wrong) console.log(line);
process.exitCode = wrong.length > 0 ? 1 : 0;
