package judge

import (
	"cmp"
	"fmt"
	"io/fs"
	"strings"

	"brownout/internal/analysis/judge/internal/record"
	"brownout/internal/run"
	"brownout/internal/run/gocover"
	"brownout/internal/run/nodelog"
)

// raceCheck is the name of the check that a result has if a node reported a data race.
const raceCheck = "no data race"

// findDataRaces returns a failed check with the first race of each node, if there is any.
func findDataRaces(rec *record.Record) (check run.Check, found bool) {
	var nodes []string
	dirs, _ := fs.ReadDir(rec.Fsys, run.NodesDir) // a copy of a run may lack the logs
	for _, dir := range dirs {
		race, ok := nodelog.NewLog(rec.Fsys, dir.Name()).FirstRace()
		if !ok {
			continue
		}
		report := fmt.Sprintf("%s:%d: %s", race.File, race.Line, strings.Join(race.Accesses, ", "))
		check.Why = cmp.Or(check.Why, dir.Name()+" reported a data race at "+report)
		check.Output = append(check.Output, report)
		nodes = append(nodes, dir.Name())
	}

	check.Name = raceCheck
	check.Verdict = run.Fail
	check.Reason = run.DataRace
	check.Brief = "DATA RACE on " + strings.Join(nodes, ", ")
	return check, nodes != nil
}

// coverageWarnings names the nodes that were built with -cover, but wrote no counters.
func coverageWarnings(rec *record.Record) []string {
	nodes := gocover.ReadMissing(rec.Fsys)
	if len(nodes) == 0 {
		return nil
	}
	return []string{strings.Join(nodes, ", ") + " wrote no coverage at the end of the run: " +
		"a node must be up, handle SIGTERM (signal.NotifyContext) and return from main within 5 s. " +
		"If you set GOCOVERDIR, it must be a writable directory in the node"}
}
