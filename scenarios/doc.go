// Package scenarios parses and validates scenario files and resolves them into a [plan.Plan].
//
// Parsing and resolving work on any system. Run and the cluster functions, which need Linux and root, forward to
// the packages that execute a plan.
package scenarios
