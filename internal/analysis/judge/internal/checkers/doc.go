// Package checkers chooses the checker of a workload, and converts its findings into a run's result.
//
// [ByWorkload] has a row for each workload, and checker_*.go configure them. [CheckHistory] checks a history that comes
// without a run. The algorithms are in package brownout/checker.
package checkers
