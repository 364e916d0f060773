// Allocates garbage, and prints the length of each pause that perf_hooks reports.
// With the argument "full", it requests full collections instead.
const { PerformanceObserver } = require("perf_hooks");

new PerformanceObserver((list) => {
  for (const entry of list.getEntries()) console.log("metric " + entry.duration);
}).observe({ entryTypes: ["gc"] });

function allocate() {
  for (let i = 0; i < 1000; i++) globalThis.garbage = new Array(128).fill(i);
}

setInterval(process.argv[2] === "full" ? () => gc() : allocate, 50);
console.log("ready");
