package scaffold

import (
	"fmt"
	"os"
	"regexp"
	"testing"
	"testing/fstest"

	"brownout/internal/dev/doctest"
)

func TestExampleUsesTheNewestInstalledPostgreSQL(t *testing.T) {
	for _, c := range []struct {
		installed []string
		want      string
	}{
		{nil, "15"},
		{[]string{"16/bin/postgres"}, "16"},
		{[]string{"9.6/bin/postgres", "14/bin/postgres", "17/bin/postgres"}, "17"},
		{[]string{"16/bin/postgres", "18/bin/psql"}, "16"},
	} {
		root := fstest.MapFS{}
		for _, file := range c.installed {
			root["usr/lib/postgresql/"+file] = &fstest.MapFile{}
		}
		got := string(useInstalledPostgreSQL([]byte("PATH: "+examplePostgreSQLDir), root))
		if want := "PATH: /usr/lib/postgresql/" + c.want + "/bin"; got != want {
			t.Errorf("with %v: %q, want %q", c.installed, got, want)
		}
	}
}

func TestGeneratedIndexOfExamplesIsUpToDate(t *testing.T) {
	table := doctest.TableHeader("name", "what it shows", "packages")
	for _, e := range Examples {
		table += doctest.TableRow(fmt.Sprintf("[%s](%s)", e.Name, e.scenario), e.summary, e.requirements())
	}
	doctest.CheckGenerated(t, "../../../../docs/README.md", "examples", table)
}

// What the manual says of hashicorp/raft's bugs holds for the example only if the versions are the same.
func TestGoRaftExampleRequiresTheSameRaftAsThisModule(t *testing.T) {
	e, err := FindExample("go-raft", DefaultScenarioFile)
	if err != nil {
		t.Fatal(err)
	}
	shipped, err := e.ReadFile("go.mod")
	if err != nil {
		t.Fatal(err)
	}
	own, err := os.ReadFile("../../../../go.mod")
	if err != nil {
		t.Fatal(err)
	}

	requirement := regexp.MustCompile(`hashicorp/raft v\S+`)
	if got, want := requirement.Find(shipped), requirement.Find(own); got == nil || string(got) != string(want) {
		t.Errorf("the example requires %q, want %q", got, want)
	}
}
