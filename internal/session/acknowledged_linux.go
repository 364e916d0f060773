package session

import (
	"bufio"
	"encoding/json"
	"errors"
	"maps"
	"os"
	"path/filepath"

	"brownout/cluster"
	"brownout/internal/history"
	"brownout/internal/plan"
	"brownout/internal/run"
	"brownout/internal/target/httpload"
)

// acknowledgedVariable is the environment variable that gives a check the path of [run.AcknowledgedFile].
const acknowledgedVariable = "BROWNOUT_ACKNOWLEDGED"

// writeAcknowledged writes the acknowledged requests of an HTTP load to the run's directory, and returns the file's
// absolute path. It returns "" for any other load, and if the plan has no checks.
func (s *session) writeAcknowledged() (path string, err error) {
	if s.Plan.Load.HTTP == nil || len(s.Plan.Checks) == 0 {
		return "", nil
	}
	f, err := run.Create(s.path(run.AcknowledgedFile))
	if err != nil {
		return "", err
	}
	defer func() { err = errors.Join(err, f.Close()) }()
	out := bufio.NewWriter(f)
	lines := json.NewEncoder(out)
	lines.SetEscapeHTML(false)
	for op, err := range history.ReadOpenSpool(s.path(run.SpoolFile)) {
		if err != nil {
			return "", err
		}
		if request, ok := httpload.AcknowledgedRequestOf(s.Plan.Load, &op); ok {
			_ = lines.Encode(request) // Flush returns the first error
		}
	}
	if err := out.Flush(); err != nil {
		return "", err
	}
	return filepath.Abs(f.Name())
}

// withAcknowledged returns the check with a variable that names the file of acknowledged requests, unless path is "".
func withAcknowledged(c plan.Check, path string) plan.Check {
	if path != "" {
		env := map[string]string{acknowledgedVariable: path}
		maps.Copy(env, c.Env)
		c.Env = env
	}
	return c
}

// copyAcknowledgedTo copies the file of acknowledged requests at path to a node, and returns its path there. It returns
// "" if there is no such file, and after a note if the copy fails, because the check may not need the file.
func (s *session) copyAcknowledgedTo(n *cluster.Node, path string) (onNode string, remove func()) {
	if path == "" {
		return "", func() {}
	}
	f, err := os.Open(path)
	if err == nil {
		defer f.Close()
		onNode, remove, err = n.CopyTempFile("brownout-"+run.AcknowledgedFile, f)
	}
	if err != nil {
		s.emitNoteOfKind(run.SpoiledCheckNote, "the check on %s gets no %s: %v; a check without on always gets it",
			n.Name(), acknowledgedVariable, err)
		return "", func() {}
	}
	return onNode, remove
}
