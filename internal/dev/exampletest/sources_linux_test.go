package exampletest

import (
	"os"
	"strings"
	"testing"
)

// These are the sources from which software is installed.
const (
	debian          = "debian"
	condaForge      = "conda-forge"
	builtFromSource = "built" // kvserver, and the stores that `brownout target build` builds
)

// installedListEnv is the environment variable that names the file in which .ci/test-examples lists what it installed,
// one installation on each line.
const installedListEnv = "BROWNOUT_EXAMPLES"

// An installation is one version of some software, from one source.
type installation struct {
	source, software, version string
	dir                       string // directory that holds the programs
}

func readInstallations(t *testing.T, file string) (builds []installation) {
	text, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	for line := range strings.Lines(string(text)) {
		fields := strings.Split(strings.TrimSuffix(line, "\n"), "\t")
		if len(fields) != 4 {
			t.Fatalf("%s: %q is not a source, software, version and directory with tabs between them", file, line)
		}
		builds = append(builds, installation{source: fields[0], software: fields[1], version: fields[2], dir: fields[3]})
	}
	return builds
}

// environ returns an environment in which brownout finds this installation's programs before any others.
func (i installation) environ() []string {
	return append(os.Environ(), "PATH="+i.dir+":/usr/sbin:/usr/bin:/sbin:/bin", "BROWNOUT_TARGETS="+i.dir)
}
