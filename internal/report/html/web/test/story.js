// Follows the story of a violation as its reader does, and prints each problem:
//
//	node story.js BROWSER REPORT MAILED_COPY
//
// BROWSER is Chromium or Firefox. REPORT is in its run's directory. With SCREENSHOTS=DIR it also saves pictures.
import { basename, join } from "node:path";
import { pathToFileURL } from "node:url";
import { chromium, firefox } from "playwright-core";
import { blank, fits } from "./checks.js";

/** @typedef {import("playwright-core").Page} Page */

const [program, report, mailedCopy] = process.argv.slice(2);
/** @type {string[]} */
const wrong = [];
/** @param {string} text */
const say = (text) => wrong.push(text);
setTimeout(() => {
	console.log("the story took longer than three minutes");
	process.exit(1);
}, 180_000).unref();

/**
 * @param {Page} page
 * @param {string} file
 */
async function open(page, file) {
	await page.goto(pathToFileURL(file).href);
	await page.waitForSelector("html[data-ready]", { state: "attached" });
}

/**
 * @param {Page} page
 * @param {string} name
 */
async function picture(page, name) {
	const dir = process.env.SCREENSHOTS;
	if (dir) await page.screenshot({ path: join(dir, `${basename(program)}-${name}.png`), caret: "initial" });
}

/**
 * Returns the text of the marked row of the log, or "" if the reader cannot see one.
 * @param {Page} page
 */
const markedRow = (page) =>
	page.evaluate(() => {
		const row = document.querySelector("#log-lines .here");
		const box = row?.getBoundingClientRect();
		const isSeen = box && row?.contains(document.elementFromPoint(box.x + 20, box.y + 5));
		return isSeen ? (row?.textContent ?? "") : "";
	});

/** @param {Page} page */
async function followRows(page) {
	const rows = await page.locator(".story").first().locator("tr").all();
	if (rows.length < 3) say(`the story has ${rows.length} rows`);

	for (const row of rows) {
		const time = await row.locator("a").innerText();
		const place = (await row.locator("small").allTextContents()).join();
		await row.locator("td").last().click();
		const marked = await markedRow(page);
		if (!marked.startsWith(time) || !marked.includes(place)) say(`the row at ${time} ${place} opens "${marked}"`);
	}
	await picture(page, "logs");

	await page.locator(".story g.evidence rect").first().click();
	if ((await markedRow(page)) === "") say("a bar of the story does not open the logs");
}

/** @param {Page} page */
async function compareMoments(page) {
	const time = await page.locator(".story").first().locator("tr.evidence a").last().innerText();
	const event = await page.locator("#events li", { hasText: /^\S+ violation / }).innerText();
	const excerpt = await page.locator("#logs h3", { hasText: "Around the violation" }).innerText();
	if (!event.startsWith(time) || !excerpt.endsWith(time)) say(`the story has ${time}, but "${event}" and "${excerpt}"`);
}

/** @param {Page} page */
async function clickChartAndReturn(page) {
	await page.locator("#response .u-over").click({ position: { x: 200, y: 40 } });
	if ((await markedRow(page)) === "") say("a click on the latency chart does not open the logs");

	await page.evaluate(() => history.back());
	const isAtChart = () => (document.getElementById("response")?.getBoundingClientRect().bottom ?? 0) > 0;
	await page.waitForFunction(isAtChart).catch(() => say("Back does not return to the chart"));
}

// Playwright drives an ordinary Firefox only through WebDriver BiDi, which this channel selects. From 1.65 on,
// it sends a command that Firefox ESR lacks.
const browser = await (basename(program).startsWith("firefox")
	? firefox.launch({ executablePath: program, channel: "moz-firefox" })
	: chromium.launch({ executablePath: program, args: ["--no-sandbox"] }));
const page = await browser.newPage({ viewport: { width: 1280, height: 720 } });
page.setDefaultTimeout(15_000);
page.on("pageerror", (e) => say(`error: ${e.stack}`));

await open(page, report);
await picture(page, "story");
await fits(page, 1280, say);
if ((await blank(page)).includes("response")) say("the latency chart is blank");
if ((await page.locator("nav a").first().innerText()) !== "Story") say("the navigation does not begin with the story");
await compareMoments(page);
await clickChartAndReturn(page);
await followRows(page);

await page.locator("a.beside").first().click();
await page.getByText("porcupine found that they are not linearizable").waitFor();
await picture(page, "porcupine");

await open(page, mailedCopy);
if ((await page.locator("a[href]:not([href^='#'])").count()) > 0) say("a mailed report links to files that it lacks");

await browser.close();
for (const line of wrong) console.log(line);
process.exitCode = wrong.length > 0 ? 1 : 0;
