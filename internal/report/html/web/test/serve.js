// Uses the list of runs as people do, and says what is wrong with it, a line each:
//
//	node serve.js CHROMIUM ADDRESS FOLDER [PICTURES]
//
// It adds a run to the folder and deletes it while the list is open.
// PICTURES is a folder for screenshots.
import { cpSync, rmSync } from "node:fs";
import { join } from "node:path";
import { chromium } from "playwright-core";
import { blank, fits, listen } from "./checks.js";

const [program, address, folder, pictures] = process.argv.slice(2);
/** @type {string[]} */
const wrong = [];
setTimeout(() => {
	console.log("the list took longer than two minutes");
	process.exit(1);
}, 120_000).unref();
const browser = await chromium.launch({ executablePath: program, args: ["--no-sandbox"] });

for (const [width, height, colorScheme] of /** @type {[number, number, "light" | "dark"][]} */ ([[1280, 720, "light"], [390, 844, "dark"]])) {
	/** @param {string} text */
	const say = (text) => wrong.push(`${width} pixels: ${text}`);
	const page = await browser.newPage({ viewport: { width, height }, colorScheme });
	/** @param {string} name */
	const picture = async (name) => pictures && (await page.screenshot({ path: join(pictures, `${name}-${width}.png`), fullPage: true }));
	listen(page, (url) => url.startsWith(address) || url === "data:,", say);
	await page.goto(address);
	await page.waitForSelector("html[data-ready]", { state: "attached" });
	const ready = await page.evaluate(() => performance.now());
	const rows = page.locator("#runs tbody tr:visible");
	const all = await rows.count();
	console.error(`${width} pixels: ${all} runs after ${ready.toFixed(0)} ms`);
	if ((await page.locator("img, iframe, b b").count()) > 0) say("text of users became markup");
	await fits(page, width, say);
	await picture("list");

	await page.getByLabel("Search").fill("violation");
	if ((await rows.count()) !== 1) say(`a search finds ${await rows.count()} runs instead of 1`);
	await page.getByLabel("Search").fill("");
	await page.getByLabel("Verdict").selectOption("fail");
	if ((await rows.count()) !== 2) say(`${await rows.count()} failed runs instead of 2`);
	await page.reload();
	await page.waitForSelector("html[data-ready]", { state: "attached" });
	if ((await rows.count()) !== 2) say("a filter is forgotten when the page is loaded again");
	await page.getByLabel("Verdict").selectOption("");
	const factors = async () => (await page.locator("#runs tbody .factor").allTextContents()).map((text) => Number.parseFloat(text.replace(">", "")) || 0);
	await page.getByRole("button", { name: "p99 factor" }).click();
	const sorted = await factors();
	if (sorted.some((v, i) => i > 0 && v > sorted[i - 1])) say(`not sorted by factor: ${sorted}`);

	const listTop = () => page.evaluate(() => document.getElementById("runs")?.offsetTop);
	const top = await listTop();
	for (const name of ["run-pass", "run-fail", "run-torn"]) await page.locator(`input[value="${name}"]`).check();
	if ((await listTop()) !== top) say("the list moves when runs are ticked");
	await page.waitForSelector("#beside:not([aria-busy]) #beside-throughput canvas");
	for (const id of await blank(page)) say(`nothing is drawn in ${id}`);
	await page.locator("#beside-p99").focus();
	await page.keyboard.press("Home");
	await page.keyboard.press("PageDown");
	if (!(await page.locator("#reading").textContent())?.includes("A: ")) say("the arrow keys do not read the chart");
	await fits(page, width, say);
	await picture("beside");

	cpSync(join(folder, "run-pass"), join(folder, `run-new-${width}`), { recursive: true, verbatimSymlinks: true });
	await page.locator(`input[value="run-new-${width}"]`).waitFor({ timeout: 15_000 });
	await page.locator(`input[value="run-new-${width}"]`).check();
	await page.waitForSelector("#beside:not([aria-busy]) #beside-throughput canvas");
	rmSync(join(folder, `run-new-${width}`), { recursive: true });
	await page.reload();
	await page.waitForSelector("#beside:not([aria-busy]) #beside-throughput canvas");
	if (!(await page.locator("#missing").textContent())?.includes("run-new")) say("no note names the deleted run");

	await page.locator("#runs tbody tr", { has: page.locator('input[value="run-fail"]') }).locator("a").click();
	await page.waitForSelector("html[data-ready]", { state: "attached" });
	if (!(await page.locator("h1").textContent())?.startsWith("Expectation failed")) say("a click does not open the run's page");
	await page.goBack();
	await page.waitForSelector("#beside-p50 canvas");
	await page.close();
}
await browser.close();
for (const line of wrong) console.log(line);
process.exitCode = wrong.length > 0 ? 1 : 0;
