// Package search is the engine of hunt and crashtest. It executes their runs, and turns the failures into findings.
//
//	Search.Next ─Job─► Lab.RunSearch ─Testbed─► Outcome ─Failure─► reproduce ─► shrink ─► Finding, scenario file
//
// A [Search] decides what to test, and describes each run as a [Case]. A [Lab] runs several cases in parallel on the
// caller's [Testbed], and classifies each result as an [Outcome]. Those runs take shortcuts, so a [Failure] becomes a
// [Finding] only if an ordinary run reproduces it. [Findings] is the part of a report that all searches share.
//
// With a time limit, deadline.go bounds the whole command. [plan.Search] has the judge's limits for these runs.
package search
