// Package campaigns has the commands that make many runs: compare, sweep, profile, hunt, crashtest and whatif. show,
// report and merge open their directories, and those of single runs, through the table in directory_kinds.go.
package campaigns
