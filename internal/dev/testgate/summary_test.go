package main

import (
	"io"
	"slices"
	"strings"
	"testing"
)

const (
	failingSubtest = `{"Action":"run","Package":"p","Test":"TestA"}
{"Action":"run","Package":"p","Test":"TestA/a+b"}
{"Action":"output","Package":"p","Test":"TestA/a+b","Output":"    a_test.go:1: 3, want 2\n"}
{"Action":"fail","Package":"p","Test":"TestA/a+b"}
{"Action":"run","Package":"p","Test":"TestA/c"}
{"Action":"pass","Package":"p","Test":"TestA/c"}
{"Action":"fail","Package":"p","Test":"TestA"}
`
	packageFails = `{"Action":"output","Package":"p","Output":"FAIL\n"}
{"Action":"fail","Package":"p"}
`
)

func TestWhatFailed(t *testing.T) {
	const stolen = `{"Action":"output","Package":"p","Test":"TestA","Output":"    needs.go:9: host: 23 % of the CPU time wanted meanwhile was stolen\n"}` + "\n"
	leaf := failure{pkg: "p", test: "TestA/a+b"}
	onBusy := leaf
	onBusy.stolen = 23
	for _, tt := range []struct {
		name, in string
		want     []failure
		crashed  bool
	}{
		{"the innermost tests that failed", failingSubtest + packageFails, []failure{leaf}, false},
		{"on a busy host", stolen + failingSubtest + packageFails, []failure{onBusy}, false},
		{"while another test's host was busy", strings.ReplaceAll(stolen, "TestA", "Test") + `{"Action":"fail","Package":"p","Test":"Test"}` + "\n" + failingSubtest + packageFails, []failure{{pkg: "p", test: "Test", stolen: 23}, leaf}, false},
		{"nothing failed", `{"Action":"pass","Package":"p","Test":"TestA"}`, nil, false},
		{"a panic", `{"Action":"output","Package":"p","Test":"TestA","Output":"panic: x\n"}` + "\n" + failingSubtest + packageFails, []failure{leaf}, true},
		{"a test that never ended", failingSubtest + `{"Action":"output","Package":"p","Test":"TestB","Output":"=== RUN TestB\n"}` + "\n" + packageFails, []failure{leaf}, true},
		{"a package without a failed test", packageFails, nil, true},
		{"another package without a failed test", failingSubtest + packageFails + strings.ReplaceAll(packageFails, `"p"`, `"q"`), []failure{leaf}, true},
		{"a build error", "# p\n" + failingSubtest + packageFails, []failure{leaf}, true},
	} {
		t.Run(tt.name, func(t *testing.T) {
			got, err := summarize(strings.NewReader(tt.in), io.Discard)
			if err != nil || !slices.Equal(got.failures, tt.want) || got.crashed != tt.crashed {
				t.Errorf("%+v, %v, want %v, crashed %v", got, err, tt.want, tt.crashed)
			}
		})
	}
}
