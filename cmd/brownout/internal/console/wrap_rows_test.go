package console

import "testing"

func TestLongReportRowsWrapUnderTheLastColumn(t *testing.T) {
	const command = "Reproduce  brownout run hunts/1/found-1.yaml\n"
	for row, want := range map[string]string{
		"Scope      consistency was not checked\n":            "Scope      consistency was not\n           checked\n",
		"No verdict the host was much too busy":               "No verdict the host was much too\n           busy",
		"  cpu  5µs  use a much longer slice":                 "  cpu  5µs  use a much longer\n            slice",
		"a sentence without columns is indented":              "a sentence without columns is\n  indented",
		"Page       a directory with spaces/page.html":        "Page       a directory with spaces/page.html",
		"it failed; see: brownout show --details 'my runs/1'": "it failed; see:\n  brownout show --details 'my runs/1'",
		"the cause: brownout could not start a node":          "the cause: brownout could not\n  start a node",
		command: command,
	} {
		if got := WrapRows(row, 32); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
		if got := WrapRows(row, 0); got != row {
			t.Errorf("width 0: got %q, want %q", got, row)
		}
	}
}
