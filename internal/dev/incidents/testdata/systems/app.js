// A web shop. Each path has one weakness, which shows for 5 s after GET /incident.
const fs = require("node:fs");
const http = require("node:http");
const { setTimeout: sleep } = require("node:timers/promises");

let incidentEnd = 0;

function inIncident() {
  return performance.now() < incidentEnd;
}

const posts = Array.from({ length: 3600 }, (_, id) => ({ id }));

/** @param {{id: number}[]} feed */
function removeDuplicates(feed) {
  /** @type {{id: number}[]} */
  const unique = [];
  for (const post of feed) {
    let seen = false;
    for (let i = 0; i < unique.length && !seen; i++) {
      seen = unique[i].id === post.id;
    }
    if (!seen) unique.push(post);
  }
  return unique;
}

/** @param {number} length */
function flagDocument(length) {
  const flags = Array.from({ length }, (_, i) => ({ name: `flag-of-team-${i}`, rollout: i / length, on: true }));
  return JSON.stringify(flags);
}

const smallDocument = flagDocument(200);
const largeDocument = flagDocument(28000);

/** @returns {unknown[]} */
function loadFlags() {
  return JSON.parse(inIncident() ? largeDocument : smallDocument);
}

const agent = new http.Agent({ keepAlive: true });

/** @returns {Promise<string>} */
function fetchQuote() {
  return new Promise((resolve, reject) => {
    const request = http.get("http://n2:8080/quote", { agent }, (reply) => {
      reply.resume().on("end", () => resolve("paid"));
    });
    request.on("error", reject);
  });
}

/** @type {number | undefined} */
let journal;

function placeOrder() {
  const flagCount = loadFlags().length;
  journal ??= fs.openSync("/data/orders", "a");
  fs.writeSync(journal, "an order\n");
  fs.fdatasyncSync(journal);
  return flagCount;
}

/** @type {Record<string, () => unknown>} */
const handlers = {
  "/incident": () => (incidentEnd = performance.now() + 5000),
  "/feed": () => removeDuplicates(inIncident() ? posts : posts.slice(0, 300)).length,
  "/flags": () => loadFlags().length,
  "/pay": fetchQuote,
  "/order": placeOrder,
  "/quote": () => sleep(inIncident() ? 18 : 1, 42),
};

const server = http.createServer(async (request, response) => {
  try {
    const path = (request.url ?? "").split("?")[0];
    response.end(String(await handlers[path]()));
  } catch (error) {
    response.writeHead(500).end(String(error));
  }
});
server.keepAliveTimeout = 60000;
server.listen(8080);
