package citest

import (
	"os/exec"
	"strings"
	"testing"

	"brownout/internal/dev/needs"
)

func TestExternalPackageVersionsSortInTheOrderOfTheirCommits(t *testing.T) {
	t.Parallel()
	needs.Host(t, needs.Program("dpkg"))

	previous := ""
	for _, described := range []string{
		"1a2b3c4-dirty", "v0.0.1", "v1.2.0-beta.2", "v1.2.0-rc1", "v1.2.0-rc1-3-g1a2b3c4", "v1.2.0-rc2", "v1.2.0-rc10",
		"v1.2.0", "v1.2.0-3-gffffff0", "v1.2.0-12-g1a2b3c4-dirty", "v1.2.1-rc1", "v1.2.1", "v1.2.1-dirty",
	} {
		out, err := exec.Command(repoRoot+".ci/package-version", described).Output()
		if err != nil {
			t.Fatal(err)
		}
		version := strings.TrimSpace(string(out))
		if err := exec.Command("dpkg", "--compare-versions", previous, "lt", version).Run(); err != nil {
			t.Errorf("%s becomes %s, which does not sort above %s", described, version, previous)
		}
		previous = version
	}
}
