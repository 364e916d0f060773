package stacks

import (
	"strings"
	"testing"

	"brownout/internal/sys/symbols"
)

func TestMissingFunctionNamesComeWithTheOptionThatProvidesThem(t *testing.T) {
	for _, tt := range []struct {
		coverage nameCoverage
		want     string // part of the only line, or "" for no line
	}{
		{nameCoverage{samples: 50}, ""},
		{nameCoverage{runtime: symbols.NodeJS, samples: 1}, ""},
		{nameCoverage{runtime: symbols.NodeJS, samples: 50}, "on n1: start node with --perf-basic-prof"},
		{nameCoverage{runtime: symbols.NodeJS, samples: 50, hasNames: true}, ""},
		{nameCoverage{runtime: symbols.Python, requestWaits: 9}, "-X perf"},
		{nameCoverage{runtime: symbols.Python, samples: 50, hasNames: true, isStripped: true}, "symbol table"},
		{nameCoverage{runtime: symbols.JVM, samples: 50}, "-XX:+PreserveFramePointer, and run `jcmd"},
		{nameCoverage{runtime: symbols.JVM, samples: 50, hasNames: true, unnamed: 10}, ""},
		{nameCoverage{runtime: symbols.JVM, samples: 50, hasNames: true, unnamed: 40}, "compiled after"},
		{nameCoverage{runtime: symbols.JVM, samples: 50, hasNames: true, withoutCallers: 40}, "the callers"},
	} {
		got := tt.coverage.missing("n1")
		if len(got) != min(len(tt.want), 1) || !strings.Contains(strings.Join(got, ""), tt.want) {
			t.Errorf("%+v: got %q, want %q", tt.coverage, got, tt.want)
		}
	}
}
