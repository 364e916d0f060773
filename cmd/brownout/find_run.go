package main

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"brownout/internal/run"
	"brownout/scenarios"
)

// findRun resolves ref, such as "latest" or a run id, to a run directory, like [run.Find] in ./runs. ref may also be a
// scenario, which selects the latest run of that scenario.
func findRun(ref string) (string, error) {
	dir, err := run.Find(run.StoreDir, ref)
	if err == nil && !isFile(dir) {
		return dir, nil
	}
	ids, listErr := run.List(run.StoreDir)
	_, builtin := scenarios.Get(ref)
	switch parent := filepath.Dir(ref); {
	case isFile(ref) && run.IsRunDir(run.FS(parent)):
		return "", usageErrorWithHint(ref+" is a file; want a run's directory", suggestedCommand("show", parent))
	case builtin || (isYAML(ref) && isRegularFile(ref)):
		return latestRunOf(ref, ids)
	case isFile(ref):
		return "", usageErrorWithHint(ref+" is a file; want a run", suggestedCommand("ls"))
	case len(ids) == 0 && listErr == nil && strings.HasPrefix(ref, "latest"):
		return "", usageErrorWithHint("no runs in ./"+run.StoreDir+" yet",
			"sudo "+suggestedCommand("run", exampleScenario()))
	}
	return "", err
}

// latestRunOf returns the directory of the latest run of a scenario. ids lists the stored runs, oldest first.
func latestRunOf(scenario string, ids []string) (string, error) {
	sc, _, err := scenarios.Load(scenario, nil)
	if err != nil {
		return "", usageErrorWithHint(scenario+" is neither a run nor a valid scenario; want a run",
			suggestedCommand("ls"))
	}
	for _, id := range slices.Backward(ids) {
		m, err := run.ReadManifest(run.FS(filepath.Join(run.StoreDir, id)))
		if err == nil && m.Scenario == sc.Name {
			printError(fmt.Sprintf("using %s, the latest run of %s", id, sc.Name))
			return run.Find(run.StoreDir, id)
		}
	}
	return "", usageErrorWithHint(scenario+" is a scenario that has not run here; want a run",
		"sudo "+suggestedCommand("run", scenario))
}

func isRegularFile(name string) bool {
	st, err := os.Stat(name)
	return err == nil && st.Mode().IsRegular()
}
