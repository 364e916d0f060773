package campaigns

import (
	"context"
	"errors"
	"path/filepath"

	"brownout/cmd/brownout/internal/console"
	"brownout/cmd/brownout/internal/execute"
	"brownout/internal/analysis/judge"
	"brownout/internal/campaign/compare"
	"brownout/internal/run"
	"brownout/internal/runner"
)

// compareRuns shows two stored runs side by side.
func compareRuns(ctx context.Context, o *console.Output, runRefs []string, opt compareOptions) error {
	if len(opt.A)+len(opt.B)+len(opt.Gates) > 0 {
		return &console.UsageError{Err: errors.New(
			"two stored runs are one pair, which cannot show significance: --gate, --a and --b need a SCENARIO")}
	}
	console.OnlyCheckingFiles.Store(true)
	defer console.OnlyCheckingFiles.Store(false)
	var both [2]compare.StoredRun
	for i, word := range runRefs {
		dir, err := execute.FindRun(word)
		if err != nil {
			return &console.UsageError{Err: err}
		}
		res, err := run.ReadResult(run.FS(dir))
		if err != nil { // the result is missing or damaged, so recompute it from the run's other files
			var judgeErr error
			res, judgeErr = runner.Judge(ctx, dir, judge.Options{})
			if judgeErr != nil {
				return &console.UsageError{Err: errors.Join(err, judgeErr)}
			}
		}
		both[i] = compare.LoadRun(dir, res)
	}
	repeats := [][]run.Result{compare.FindRepeatedRuns(both[0])}
	if both[0].Manifest.Hash != both[1].Manifest.Hash {
		repeats = append(repeats, compare.FindRepeatedRuns(both[1]))
	}
	two := compare.NewRunComparison(both[0], both[1], repeats)
	name := "compare-" + filepath.Base(both[0].Dir) + "-vs-" + filepath.Base(both[1].Dir)
	return opt.printReport(o, two, two.Report(), filepath.Join(run.StoreDir, name))
}
