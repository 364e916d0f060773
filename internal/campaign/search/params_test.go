package search

import "testing"

func TestParamsAreFoundOutsideOfStringsAndBrackets(t *testing.T) {
	const params Params = `on: [n1, n2], file: "a\", op: [b", "env": {"x": 1, "to": 2}, restart: {for}`
	for name, want := range map[string]string{
		"on": "[n1, n2]", "file": `"a\", op: [b"`, "env": `{"x": 1, "to": 2}`, "restart": "{for}",
		"op": "", "to": "", "start": "",
	} {
		if got := params.Get(name); got != want {
			t.Errorf("%s = %q, want %q", name, got, want)
		}
	}
}

func TestEditingAParamKeepsTheOtherText(t *testing.T) {
	set := func(p *Params) { p.Set("op", "read") }
	setAfter := func(p *Params) { p.SetAfter("on", "op", "read") }
	remove := func(p *Params) { p.Delete("op") }
	for _, tt := range []struct {
		edit         func(*Params)
		before, want Params
	}{
		{set, "", "op: read"},
		{set, "on: n1,add:  1s", "on: n1,add:  1s, op: read"},
		{set, "op: all, on: n1", "op: read, on: n1"},
		{setAfter, "on: n1, add: 1s", "on: n1, op: read, add: 1s"},
		{setAfter, "add: 1s, op: all", "op: read, add: 1s"},
		{remove, "on: n1, op: all, add: 1s", "on: n1, add: 1s"},
		{remove, "op: all, on: n1", "on: n1"},
		{remove, "op: all", ""},
		{remove, `file: "a, op: b"`, `file: "a, op: b"`},
	} {
		got := tt.before
		tt.edit(&got)
		if got != tt.want {
			t.Errorf("%q became %q, want %q", tt.before, got, tt.want)
		}
	}
}

func TestRestartNeedsANodeThatReturnsWithItsData(t *testing.T) {
	for f, want := range map[Fault]bool{
		{Kind: "disk.torn", Params: "restart: {for}"}:    true,
		{Kind: "clock.offset"}:                           true,
		{Kind: "node.restart"}:                           true,
		{Kind: "member.remove"}:                          false,
		{Kind: "process.pause"}:                          false,
		{Kind: "process.kill", Params: "restart: never"}: false,
		{Kind: "process.restart", Params: "data: lost"}:  false,
	} {
		if got := f.RestartsNode(); got != want {
			t.Errorf("%v restarts a node = %v, want %v", f, got, want)
		}
	}
}
