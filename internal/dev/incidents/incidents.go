// Package incidents scores the diagnosis on incidents in applications and databases whose true causes are known.
//
// Each incident is a scenario in testdata. The table testdata/truth.json has the true causes, which were written down
// before any incident was diagnosed. In each scenario, n1 is the application or the database, and n2 is the service
// that n1 calls. The directory testdata/stock has a second set with its own table, in unmodified programs.
package incidents

import (
	"embed"
	"encoding/json"
	"fmt"
	"path"
	"slices"
)

//go:embed testdata
var testdata embed.FS

// An incident is one row of the table of true causes.
type incident struct {
	Name    string  `json:"name"` // the scenario's file name without ".yaml"
	Runtime string  `json:"runtime"`
	Event   string  `json:"event"`  // what happens, in one sentence
	Causes  []cause `json:"causes"` // one cause, or two simultaneous causes
	Remedy  string  `json:"remedy"`
}

// A cause is a true cause of an incident.
type cause struct {
	// Answers lists the answers that are equally right, as CULPRIT@NODE or CULPRIT@ROLE. A slow link may be reported at
	// either end, and a slow service as its caller's "downstream" or as the service's own wait.
	Answers []string `json:"answers"`
	// Functions lists the application's functions of which the diagnosis should name one, such as the function that
	// waits for a lock and the function that holds it. It is empty if no function is expected.
	Functions []string `json:"functions"`
}

// loadIncidents returns the incidents of a set that have the given names, or all of the set if names is empty.
func loadIncidents(set string, names []string) ([]incident, error) {
	text, err := testdata.ReadFile(path.Join("testdata", set, "truth.json"))
	if err != nil {
		return nil, fmt.Errorf("unknown set %q: use stock, or leave it out", set)
	}
	var all []incident
	if err := json.Unmarshal(text, &all); err != nil {
		return nil, fmt.Errorf("read truth.json: %w", err)
	}
	if len(names) == 0 {
		return all, nil
	}
	var selected []incident
	for _, name := range names {
		index := slices.IndexFunc(all, func(i incident) bool { return i.Name == name })
		if index < 0 {
			return nil, fmt.Errorf("unknown incident %q: use a name from internal/dev/incidents/testdata", name)
		}
		selected = append(selected, all[index])
	}
	return selected, nil
}
