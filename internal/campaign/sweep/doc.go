// Package sweep finds curves: what a store does as a dose, a load or a setting of it changes.
//
//	sweep file ─scenarios.LoadSweep─► Design ─Next(visits)─► what to run ─Job─► plan ─runner─► a run's directory
//	                                    ▲                                                          │ Measure
//	                                    └──────────── visits (visits.json beside each result) ◄────┘
//	visits ─► curves with intervals ─► doses of limits ─► runs.parquet, runs.csv, sweep.html, figures, methods.md
//
// A visit is the time that a cluster spent at one setting: a run, or on a standing cluster a part
// of one. All that a sweep knows is in the visits that are written, so that it goes on wherever it
// was killed, and what comes next is a pure function of them. Nothing here needs root: whoever
// runs a sweep passes the function that makes a run of a plan.
package sweep
