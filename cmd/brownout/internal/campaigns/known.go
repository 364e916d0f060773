package campaigns

import (
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"

	"brownout/cmd/brownout/internal/console"
	"brownout/internal/campaign/crashtest"
	"brownout/internal/campaign/hunt"
	"brownout/internal/campaign/search"
)

// readKnownFindings returns the findings of the hunt or the crashtest at each path of --known.
func readKnownFindings(paths []string) (all []search.Findings, err error) {
	for _, path := range paths {
		dir := path
		if name := filepath.Base(path); name == hunt.ReportFile || name == crashtest.ReportFile {
			dir = filepath.Dir(path)
		}

		found, err := readFindings(dir)
		if errors.Is(err, fs.ErrNotExist) || console.IsFile(dir) {
			err = errors.New("no hunt or crashtest is there; name its directory, or its hunt.json or crashtest.json")
		}
		if err != nil {
			return nil, &console.UsageError{Err: fmt.Errorf("--known %s: %w", path, err)}
		}
		all = append(all, found)
	}
	return all, nil
}

func readFindings(dir string) (search.Findings, error) {
	if console.IsFile(filepath.Join(dir, crashtest.ReportFile)) {
		report, _, err := crashtest.Read(dir)
		return report.Findings, err
	}

	report, _, err := hunt.Read(dir)
	return report.Findings, err
}

// addKnownFindings adds the findings of --known to those of a search that starts or resumes.
func (s *faultSearch) addKnownFindings(own *search.Findings) {
	for _, earlier := range s.known {
		own.AddKnown(earlier)
	}
}
