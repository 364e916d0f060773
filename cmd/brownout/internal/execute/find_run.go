package execute

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"brownout/cmd/brownout/internal/console"
	"brownout/cmd/brownout/internal/usage"
	"brownout/internal/run"
	"brownout/scenarios"
)

// FindRun resolves ref, such as "latest" or a run id, to a run directory, like [run.Find] in ./runs. ref may also be a
// scenario, which selects the latest run of that scenario.
func FindRun(ref string) (string, error) {
	dir, err := run.Find(run.StoreDir, ref)
	if err == nil && !console.IsFile(dir) {
		return dir, nil
	}
	ids, listErr := run.List(run.StoreDir)
	_, builtin := scenarios.Get(ref)
	switch parent := filepath.Dir(ref); {
	case console.IsFile(ref) && run.IsRunDir(run.FS(parent)):
		return "", usage.ErrorWithHint(ref+" is a file; want a run's directory", usage.SuggestedCommand("show", parent))
	case builtin || (usage.IsYAML(ref) && isRegularFile(ref)):
		return latestRunOf(ref, ids)
	case console.IsFile(ref):
		return "", usage.ErrorWithHint(ref+" is a file; want a run", usage.SuggestedCommand("ls"))
	case len(ids) == 0 && listErr == nil && strings.HasPrefix(ref, "latest"):
		return "", usage.ErrorWithHint("no runs in ./"+run.StoreDir+" yet",
			"sudo "+usage.SuggestedCommand("run", usage.ExampleScenario()))
	}
	return "", err
}

// latestRunOf returns the directory of the latest run of a scenario. ids lists the stored runs, oldest first.
func latestRunOf(scenario string, ids []string) (string, error) {
	sc, _, err := scenarios.Load(scenario, nil)
	if err != nil {
		return "", usage.ErrorWithHint(scenario+" is neither a run nor a valid scenario; want a run",
			usage.SuggestedCommand("ls"))
	}
	for _, id := range slices.Backward(ids) {
		m, err := run.ReadManifest(run.FS(filepath.Join(run.StoreDir, id)))
		if err == nil && m.Scenario == sc.Name {
			console.PrintError(fmt.Sprintf("using %s, the latest run of %s", id, sc.Name))
			return run.Find(run.StoreDir, id)
		}
	}
	return "", usage.ErrorWithHint(scenario+" is a scenario that has not run here; want a run",
		"sudo "+usage.SuggestedCommand("run", scenario))
}

func isRegularFile(name string) bool {
	st, err := os.Stat(name)
	return err == nil && st.Mode().IsRegular()
}
