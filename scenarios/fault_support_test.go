package scenarios

import (
	"strings"
	"testing"
)

// TestFaultIsRejectedIfASelectedNodeDoesNotSupportIt covers both a scenario file and the arguments of brownout fault
// add.
func TestFaultIsRejectedIfASelectedNodeDoesNotSupportIt(t *testing.T) {
	const target = "version: 1\nname: x\ntarget: {kind: kvserver, groups: {store: {nodes: 3}, " +
		"proxy: {nodes: 1, replica: false, command: /bin/proxy, port: 7000}}}\n"
	s, err := Parse([]byte(target+"timeline: {baseline: 1s}"), "x.yaml")
	if err != nil {
		t.Fatal(err)
	}
	for _, tt := range []struct{ kind, on, params, refusal string }{
		{"lock.hold", "leader", "add: 5ms", ""},
		{"lock.hold", "all", "add: 5ms", ""},
		{"lock.hold", "store", "add: 5ms", ""},
		{"lock.hold", "proxy", "add: 5ms", "the group proxy (exec) lacks"},
		{"lock.hold", "n4", "add: 5ms", "the group proxy (exec) lacks"},
		{"gc.pause", "proxy", "length: 50ms", ""},
		{"gc.pause", "proxy", "length: 50ms, provider: agent", "process.pause stops any program"},
		{"process.kill", "proxy", "restart: 1s", ""},
		{"process.kill", "n5", "restart: 1s", "n5"},
	} {
		fault := "{at: 0s, for: 2s, " + tt.kind + ": {on: " + tt.on + ", " + tt.params + "}}"
		_, inFile := Parse([]byte(target+"timeline: {baseline: 1s, faults: ["+fault+"]}"), "x.yaml")
		words := strings.Split(strings.ReplaceAll("on: "+tt.on+", "+tt.params, ": ", "="), ", ")
		_, onCommandLine := ParseFaultFor(tt.kind, words, s.Target.toPlan())
		for _, err := range []error{inFile, onCommandLine} {
			if (err == nil) != (tt.refusal == "") || (err != nil && !strings.Contains(err.Error(), tt.refusal)) {
				t.Errorf("%s: %v, want %q", fault, err, tt.refusal)
			}
		}
	}
}
