// Package sweep runs a scenario over a range of parameter values and estimates metrics and thresholds.
//
//	sweep file ─► Design ─Next(trials)─► Job ─Runner─► run directory ─Measure─► trials (visits.json) ─► Results
//
// The stored trials are a sweep's only state and the next run is a pure function of them, so a killed sweep resumes.
// Nothing here needs root: the caller passes the [Runner].
//
// Another command can use the same engine by giving [Store.Run] its own [Planner].
package sweep
