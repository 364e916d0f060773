package suite

import (
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"testing"

	"brownout/internal/campaign/shard"
	"brownout/internal/report/text"
	"brownout/internal/run"
)

func TestMergeCountsMissingShardsAndResultsAsInconclusive(t *testing.T) {
	one, two := t.TempDir(), t.TempDir()
	id := func(i int) shard.Identity { return shard.Identity{Shard: shard.Shard{Index: i, Count: 3}} }
	gone := text.Outcome{Scenario: "a", Dir: "a-1"}
	gone.Result.Schema = "any"
	older := State{Campaign: id(1), Runs: []Run{{Scenario: "a", Dir: "a-1", Code: 5, Error: "no fuse"}}, NotStarted: 2}
	if err := errors.Join(
		run.WriteDocument(filepath.Join(one, StateFile), older),
		Save(two, id(2), []text.Outcome{gone}, []text.Outcome{{Scenario: "b", Err: text.ErrUnfinished}}),
	); err != nil {
		t.Fatal(err)
	}
	set, err := shard.Gather([]string{one, two}, Read)
	var got []string
	for _, o := range Merge(set) {
		got = append(got, fmt.Sprint(o.Scenario, o.Number, " exit ", o.ExitCode))
	}
	if want := []string{"a1 exit 5", "shard1 exit 4", "a2 exit 4", "b1 exit 4", "shard2 exit 4"}; err != nil ||
		!slices.Equal(got, want) {
		t.Errorf("%q, %v; want %q", got, err, want)
	}
}
