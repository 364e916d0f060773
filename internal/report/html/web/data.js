// The types of the page's data, as internal/report/html/charts.go writes them. This file is for the
// type checker alone and is no part of the page.

/**
 * @typedef {{start: number, end: number, text: string, name?: string, short?: string}} Band a phase or a fault
 * @typedef {{at: number, text: string, kind: string}} Mark an instant at which something happened
 * @typedef {{text: string, values: (number | null)[], colour: number, dash?: number, bounds?: number[]}} Line
 * @typedef {{start: number, end: number, value: number, text: string, verdict: string, colour: number, off?: "above" | "below" | "after"}} Limit
 */

/**
 * @typedef {object} Chart
 * @property {string} id of the element that it is drawn into
 * @property {"ns" | "per_s" | "count" | "share" | "threads" | "goroutines" | "entries"} unit
 * @property {"time" | "share"} over
 * @property {boolean} [log]
 * @property {boolean} [stack]
 * @property {boolean} [small]
 * @property {boolean} [names]
 * @property {number} [top]
 * @property {number[]} x
 * @property {Line[]} lines
 * @property {Limit[]} [limits]
 * @property {Heat} [heat] behind the lines
 */

/**
 * @typedef {object} Heat how many operations took how long, when
 * @property {number} width of a column, in s
 * @property {number[]} rows where each row begins, in ns, and where the last one ends
 * @property {number[][]} counts by column, then by row
 */

/**
 * @typedef {object} Flame the profile of a node
 * @property {string} node
 * @property {"on" | "off" | "goroutines"} profile time on or off the CPU, or the waits of goroutines
 * @property {{name: string, depth: number, time: number[], differs?: number[]}[]} frames in depth-first order, with a
 * time for each period, and the periods in which that differs significantly from the first
 * @property {number[]} samples for each period
 * @property {number} minSamples that at least one period needs for the graph to be drawn
 */

/**
 * @typedef {object} Data
 * @property {number} start
 * @property {number} end
 * @property {Band[]} phases
 * @property {Band[]} faults
 * @property {Mark[]} marks
 * @property {Chart[]} charts
 * @property {Flame[]} [flames] one for each node and profile
 */

/**
 * @typedef {object} Run a run in a line, as internal/report/html/summary.go writes it
 * @property {string} run its name in the folder
 * @property {string} scenario
 * @property {string} started
 * @property {string} target
 * @property {string} verdict or "running", or "" if it has none
 * @property {string} headline
 * @property {string[]} [notes] warnings, the store's guarantee, and checks that were not made
 * @property {string} cause
 * @property {number} factor 0 if it is not known
 * @property {boolean} [at_least] the factor is only a lower bound
 * @property {string[]} [settings] those in which it differs from other runs of its scenario
 * @property {string[]} lacks
 */

export {};
