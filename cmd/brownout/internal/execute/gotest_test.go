package execute

import (
	"encoding/json"
	"fmt"
	"testing"
	"time"

	"brownout/scenarios"
)

func TestGoTestTakesThePlaceOfWorkloadAndTimeline(t *testing.T) {
	for _, c := range []struct {
		scenario, timeout string
		expectations      int
		timeLimit         time.Duration
	}{
		{"target: {nodes: 1}", "10m0s", 0, 10 * time.Minute},
		{"quickstart", "0s", 0, 24 * time.Hour},
		{"extends: quickstart", "99h0m0s", 0, 24 * time.Hour},
		{"\n\t\texpect:\n\t\t  - errors < 1%\n\t", "1m0s", 1, time.Minute},
		{"{workload: {command: pytest}, timeline: {steered: true, time_limit: 1h}, expect: [errors < 1%]}", "1m0s", 1, time.Hour},
	} {
		// The copies of brownouttest in users' modules send these keys.
		input := fmt.Sprintf(`{"scenario": %q, "timeout": %q, "socket": "s", "set": ["seed=7"]}`, c.scenario, c.timeout)
		var job goTestJob
		if err := json.Unmarshal([]byte(input), &job); err != nil {
			t.Fatal(err)
		}
		l, err := job.load()
		if err != nil {
			t.Errorf("%q: %v", c.scenario, err)
			continue
		}

		if p := l.Plan; len(p.Expect) != c.expectations || p.Load.Tool.TimeLimit != c.timeLimit || p.Seed != 7 {
			t.Errorf("%q: expectations %v, time limit %v, seed %d", c.scenario, p.Expect, p.Load.Tool.TimeLimit, p.Seed)
		}
		if stored, err := scenarios.Parse(l.Source, "stored"); err != nil || !stored.Timeline.Steered {
			t.Errorf("%q: the stored scenario is not steered: %v", c.scenario, err)
		}
	}
}
