package scenarios

import (
	"fmt"
	"strings"
	"testing"

	"brownout/internal/plan"
)

func parseWithFault(targetKind, entry string) error {
	const format = "version: 1\nname: x\ntarget: {kind: %s}\ntimeline: {baseline: 1s, faults: [{at: 0s, %s}]}"
	_, err := Parse(fmt.Appendf(nil, format, targetKind, entry), "x.yaml")
	return err
}

func TestDelayedFunctionsAndCollectionsAreValidated(t *testing.T) {
	for entry, refusal := range map[string]string{
		`for: 5s, code.delay: {on: n1, function: (*T).m, add: 1h}`:   "",
		`for: 5s, code.delay: {on: n1, function: "", add: 5ms}`:      "is not the name of a function",
		`for: 5s, code.delay: {on: n1, function: " ", add: 5ms}`:     "is not the name of a function",
		`for: 5s, code.delay: {on: n1, function: "*", add: 5ms}`:     "is not the name of a function",
		`for: 5s, code.delay: {on: n1, add: 5ms}`:                    "has no function",
		`for: 5s, code.delay: {on: client, function: f, add: 5ms}`:   "takes only nodes",
		`for: 5s, gc.pause: {on: n1, provider: runtime, length: 1s}`: "",
		`for: 5s, gc.pause: {on: n1, provider: runtime}`:             "has no length",
		`gc.pause: {on: n1, provider: runtime, length: 20s}`:         "for: 30s",
	} {
		err := parseWithFault("etcd", entry)
		if (err == nil) != (refusal == "") || !strings.Contains(fmt.Sprint(err), refusal) {
			t.Errorf("%s: %v, want %q", entry, err, refusal)
		}
	}

	f, err := ParseFault("gc.pause", []string{"on=n1", "provider=runtime", "length=1s"}, 3, 1, false)
	if err != nil || f.End != f.Start {
		t.Errorf("a pause on the command line needs no end, but got %+v, %v", f, err)
	}
}

func TestFunctionNamesSurviveOverridesWrittenScenariosAndArguments(t *testing.T) {
	for _, name := range []string{"(*T).m", "*T.m", "a.io/b.(*T[int, bool]).m", "DB::Write", "<A as B>::f", "T::operator=="} {
		_, written, err := Load("etcd-slow-lock", []string{"timeline.faults[0].code.delay.function=" + name})
		if err != nil {
			t.Fatal(err)
		}
		s, err := Parse(written, "x.yaml")
		if err != nil || s.Timeline.Faults[0].Params.String("function") != name {
			t.Errorf("%s: %v in\n%s", name, err, written)
		}

		f, err := ParseFault("code.delay", []string{"on=n1", "add=5ms", "function=" + name}, 3, 1, false)
		if err != nil || f.Params.String("function") != name {
			t.Errorf("%s: %v, %v", name, f.Params, err)
		}
	}
}

func TestRefusedLockAndCodecFaultsSuggestAValidCodeDelay(t *testing.T) {
	for targetKind := range exampleFunctions {
		for _, fault := range []string{
			"lock.hold: {on: one follower, add: 5ms}", "lock.convoy: {on: n1, hold: 5ms}", "codec.switch: {on: leader, codec: xml}",
		} {
			refusal := parseWithFault(targetKind, "for: 5s, "+fault)
			suggested := yamlCodeDelayRegexp.FindString(fmt.Sprint(refusal))
			if err := parseWithFault(targetKind, "for: 5s, "+suggested); err != nil {
				t.Errorf("after %v: %v", refusal, err)
			}
		}
	}

	_, err := ParseFaultFor("lock.hold", []string{"on=n1", "add=5ms"}, plan.Target{Kind: "redis", Nodes: 1})
	if !strings.Contains(fmt.Sprint(err), `code.delay on=n1 function="setCommand" add=5ms`) {
		t.Errorf("on the command line: %v", err)
	}
}
