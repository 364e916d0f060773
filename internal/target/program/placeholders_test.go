package program

import (
	"net/netip"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
)

var threeNodes = []NodeInfo{
	{Name: "n1", Number: 1, IP: netip.MustParseAddr("10.77.0.1")},
	{Name: "n2", Number: 2, IP: netip.MustParseAddr("10.77.0.2")},
	{Name: "n3", Number: 3, IP: netip.MustParseAddr("10.77.0.3")},
}

func TestExpandReplacesPlaceholdersAndRejectsUnknownOnes(t *testing.T) {
	for _, tt := range []struct{ in, want, err string }{
		{"--id={name} --number {number}", "--id=n2 --number 2", ""},
		{"http://{ip}:2379 in {data}/x", "http://10.77.0.2:2379 in /data/x", ""},
		{"{peers <name>=http://<ip>:2380}", "n1=http://10.77.0.1:2380,n2=http://10.77.0.2:2380,n3=http://10.77.0.3:2380", ""},
		{"{others <ip>:7000}", "10.77.0.1:7000,10.77.0.3:7000", ""},
		{"{lines server.<number>=<ip>:2888:3888}", "server.1=10.77.0.1:2888:3888\nserver.2=10.77.0.2:2888:3888\nserver.3=10.77.0.3:2888:3888", ""},
		{`{"id": "{name}", "peers": ["{peers <ip>}"]}`, `{"id": "n2", "peers": ["10.77.0.1,10.77.0.2,10.77.0.3"]}`, ""},
		{`{"a":{"n":{number}}}`, `{"a":{"n":2}}`, ""},
		{"echo ${name} $NAME; awk '{print $1}'; f() { x; }", "echo ${name} $NAME; awk '{print $1}'; f() { x; }", ""},
		{"{{name}} and {{other}}", "{name} and {other}", ""},
		{"--node {index} of {n3.index}", "--node 1 of 2", ""},
		{"{peers <index>,<ip>:3030 sep=;}", "0,10.77.0.1:3030;1,10.77.0.2:3030;2,10.77.0.3:3030", ""},
		{"{others <name> sep=space}", "n1 n3", ""},
		{`[{others "<name>" sep=', '}]`, `["n1", "n3"]`, ""},
		{"{others <number> sep=}", "13", ""},
		{"{others -p <name> sep=args}", "-p n1 -p n3", ""},
		{`{"peers": [{others {"id": <number>}}]}`, `{"peers": [{"id": 1},{"id": 3}]}`, ""},
		{"{others <name>-{name}}", "n1-n2,n3-n2", ""},
		{"{others {<host>}}", "", "<host> is not one of"},
		{"{nmae}", "", "name"},
		{"{node}", "", "want one of name"},
		{"{peers}", "", "as in {peers <ip>:7000}"},
		{"{peers <host>:1}", "", "<host> is not one of"},
	} {
		got, err := Expand(tt.in, 1, threeNodes)
		switch {
		case tt.err == "" && (err != nil || got != tt.want):
			t.Errorf("Expand(%q) = %q, %v; want %q", tt.in, got, err, tt.want)
		case tt.err != "" && (err == nil || !strings.Contains(err.Error(), tt.err)):
			t.Errorf("Expand(%q) = %q, %v; want an error with %q", tt.in, got, err, tt.err)
		}
	}
}

func TestSplitKeepsQuotedTextAndPlaceholdersInOneArgument(t *testing.T) {
	for _, tt := range []struct {
		in   string
		want []string
		bad  bool
	}{
		{"./store --id {name}", []string{"./store", "--id", "{name}"}, false},
		{"  a\n  b  ", []string{"a", "b"}, false},
		{`sh -c 'exec "$0" x' "" y"z w"`, []string{"sh", "-c", `exec "$0" x`, "", "yz w"}, false},
		{"x --peers={peers <ip>:7000} y", []string{"x", "--peers={peers <ip>:7000}", "y"}, false},
		{`x {peers {"a": <ip>} sep=;} y`, []string{"x", `{peers {"a": <ip>} sep=;}`, "y"}, false},
		{"{{name}} z", []string{"{{name}}", "z"}, false},
		{"", nil, false},
		{"x 'y", nil, true},
		{"x {name", nil, true},
	} {
		got, err := SplitCommand(tt.in)
		if diff := cmp.Diff(tt.want, got); (diff != "" && !tt.bad) || (err != nil) != tt.bad {
			t.Errorf("Split(%q): %v\n%s", tt.in, err, diff)
		}
	}
}

// FuzzExpand checks that Expand does not panic, and that it leaves text without braces unchanged.
func FuzzExpand(f *testing.F) {
	for _, s := range []string{"{name}", "{{name}}", "${name}", "{peers <ip>}", "}{", "{{{name}}}"} {
		f.Add(s)
	}
	f.Fuzz(func(t *testing.T, in string) {
		got, err := Expand(in, 0, threeNodes)
		if err == nil && !strings.Contains(in, "{") && got != in {
			t.Errorf("Expand(%q) = %q", in, got)
		}
	})
}

func TestOnlyAListOnItsOwnBecomesSeveralArguments(t *testing.T) {
	for _, tt := range []struct {
		command string
		want    []string
	}{
		{"x {others --peer <name> sep=args} y", []string{"x", "--peer", "n1", "--peer", "n3", "y"}},
		{"x {others <name> sep=space}", []string{"x", "n1 n3"}},
		{"sh -c 'x {others <name> sep=args}'", []string{"sh", "-c", "x n1 n3"}},
		{"x {print a sep=args}", []string{"x", "{print a sep=args}"}},
	} {
		argv, err := SplitCommand(tt.command)
		if diff := cmp.Diff(tt.want, ExpandArgs(argv, 1, threeNodes)); err != nil || diff != "" {
			t.Errorf("%s: %v\n%s", tt.command, err, diff)
		}
	}
}
