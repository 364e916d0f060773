package program

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"brownout/internal/plan"
)

// clusterWithConnectionPool has a primary, two standbys and a connection pool.
var clusterWithConnectionPool = PlannedNodeInfos(plan.Target{
	Kind: "exec", Program: &plan.Program{Port: 5432},
	Groups: []plan.Group{
		{Name: "primary", Count: 1, Serves: true},
		{Name: "standby", Count: 2, Serves: true},
		{Name: "pool", Count: 1, Program: &plan.Program{Port: 6432}},
	},
})

func TestPlaceholdersCanReferToNodeGroups(t *testing.T) {
	for _, tt := range []struct {
		me       int
		in, want string
	}{
		{1, "{primary.ip} {pool.addr} {n3.name} {group}:{port}", "10.77.0.1 10.77.0.4:6432 n3 standby:5432"},
		{1, "{peers <name>} {standby.others <addr>}", "n1,n2,n3 10.77.0.3:5432"},
		{3, "{peers <name>} {all.peers <name>} {standby.lines <group>}", "n4 n1,n2,n3 standby\nstandby"},
		{0, "{log.dir} {{log.dir}} {{primary.ip}} ${primary.ip}", "{log.dir} {{log.dir}} {primary.ip} ${primary.ip}"},
		{-1, "{others <name>}", "n1,n2,n3"},
		{-1, "{ip}", "as in {n1.ip}"},
		{0, "{primray.ip}", `"primary"`},
		{0, "{primary.host}", "unknown placeholder {primary.host}"},
	} {
		got, err := Expand(tt.in, tt.me, clusterWithConnectionPool)
		if (err == nil && got != tt.want) || (err != nil && !strings.Contains(err.Error(), tt.want)) {
			t.Errorf("Expand(%q, %d) = %q, %v; want %q", tt.in, tt.me, got, err, tt.want)
		}
	}
	if got, err := Expand("{db.name} {db.port}", 0, threeNodes); got != "{db.name} {db.port}" || err != nil {
		t.Errorf("without groups: %q, %v", got, err)
	}
}

func TestScriptUsesAShellOnlyForShellSyntax(t *testing.T) {
	for text, shell := range map[string]bool{
		"initdb -D {data}": false, "psql -c 'select $1 > (2);'": false, `x "a && b" --y=1`: false,
		"join {peers <ip>:1}\n": false, "./a=b c": false,
		"a && b": true, "echo x>>f": true, "a\nb": true, `x "$HOME"`: true,
		"A=1 x": true, "exit 1": true, "rm x*": true,
	} {
		argv, err := ScriptArgv(text)
		if err != nil || isScript(argv) != shell {
			t.Errorf("Script(%q) = %q, %v", text, argv, err)
		}
	}
}

// ReplacePaths must replace only the paths that start with ./ or ../ and exist.
func TestRelativePathsInScriptsAreResolved(t *testing.T) {
	dir := t.TempDir()
	if err := os.WriteFile(filepath.Join(dir, "a.sql"), nil, 0o644); err != nil {
		t.Fatal(err)
	}
	got := ReplacePaths(`psql <./a.sql >./out; cat "./a.sql" x./a.sql`, dir,
		func(p string) string { return "/my d" + p[1:] })
	if want := `psql <'/my d/a.sql' >./out; cat "/my d/a.sql" x./a.sql`; got != want {
		t.Errorf("%s, want %s", got, want)
	}
}

func FuzzScript(f *testing.F) {
	for _, s := range []string{"a b", "a && 'b", "=", "{peers <ip>} | x", ""} {
		f.Add(s)
	}
	f.Fuzz(func(t *testing.T, text string) {
		argv, err := ScriptArgv(text)
		if words, _ := SplitCommand(text); err == nil && fmt.Sprint(argv) != fmt.Sprint(words) &&
			(!isScript(argv) || argv[2] != strings.TrimSpace(text)) {
			t.Errorf("Script(%q) = %q is neither its words nor its text", text, argv)
		}
	})
}

func TestParseRoleFromProbeResponse(t *testing.T) {
	nodes := append([]NodeInfo(nil), clusterWithConnectionPool...)
	nodes[2].Aliases = []string{"db3"}
	for _, tt := range []struct {
		q              plan.Question
		response, want string
	}{
		{plan.Question{}, "t\n", "leader n2"},
		{plan.Question{}, "f\n", "follower "},
		{plan.Question{}, `"10.77.0.1:4001"`, "follower n1"},
		{plan.Question{}, "db3:27017", "follower n3"},
		{plan.Question{}, "n4", "follower "}, // n4 is the connection pool, which cannot be the leader.
		{plan.Question{Field: "a.b"}, `{"a":{"b":true}}`, "leader n2"},
		{plan.Question{Match: `^role:(\w+)`}, "# Replication\r\nrole:master\r\n", "leader n2"},
		{plan.Question{Match: `^0$`}, "0\n", "leader n2"},
		{plan.Question{Match: `^0$`}, "1\n", "follower "},
	} {
		text, _, err := extractProbeValue([]byte(tt.response), tt.q)
		if role, leader := parseRole(text, 1, nodes); err != nil || role+" "+leader != tt.want {
			t.Errorf("%+v, %q: %s %s, %v; want %s", tt.q, tt.response, role, leader, err, tt.want)
		}
	}
}
