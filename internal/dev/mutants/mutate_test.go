package main

import (
	"go/parser"
	"go/token"
	"maps"
	"slices"
	"strings"
	"testing"
)

const example = `package p

func f(a, b int, err error) (n int) {
	const big = 1 < 2
	if err != nil {
		panic(err)
	}
	if a < b && b != 3 {
		n++
	}
	return n
}
`

func TestListsMutationsOfAFunction(t *testing.T) {
	all, err := mutantsOf("p.go", []byte(example))
	if err != nil {
		t.Fatal(err)
	}
	var got []string
	for _, m := range all {
		got = append(got, m.String())
	}
	want := []string{
		"p.go:8: false  in place of  a < b && b != 3",
		"p.go:8: a < b  in place of  a < b && b != 3",
		"p.go:8: b != 3  in place of  a < b && b != 3",
		"p.go:8: a <= b  in place of  a < b",
		"p.go:8: !(a < b)  in place of  a < b",
		"p.go:8: !(b != 3)  in place of  b != 3",
		"p.go:9: without  n++",
	}
	if !slices.Equal(got, want) {
		t.Errorf("got\n%s\nwant\n%s", strings.Join(got, "\n"), strings.Join(want, "\n"))
	}
}

func TestOverlappingMutationsAreNestedInTheInstrumentedSource(t *testing.T) {
	all, _ := mutantsOf("p.go", []byte(example))
	got := string(instrument([]byte(example), map[int]mutant{1: all[0], 2: all[3], 3: all[6], 4: all[2], 5: all[4]}))
	if _, err := parser.ParseFile(token.NewFileSet(), "p.go", got, 0); err != nil {
		t.Fatalf("%v\n%s", err, got)
	}
	const want = "if ((((((Less(2, a , b)) != On(5))) || On(4)) && b != 3) && !On(1)) {\n" +
		"\t\tif !On(3) {n++}"
	if !strings.Contains(strings.ReplaceAll(got, "mutantswitch.", ""), want) {
		t.Errorf("got\n%s\nwant it to contain\n%s", got, want)
	}
}

func TestFindsAddedLinesInADiff(t *testing.T) {
	const diff = "--- a.go\n+++ a.go\n@@ -3 +3,2 @@ func f() {\n@@ -9,2 +9,0 @@\n--- b.go\n+++ b.go\n@@ -1 +7 @@\n"
	want := map[sourceLine]bool{{"a.go", 3}: true, {"a.go", 4}: true, {"b.go", 7}: true}
	if got := addedLines(diff); !maps.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}

func TestMutantSampleDependsOnTheSeed(t *testing.T) {
	all, _ := mutantsOf("p.go", []byte(example))
	if first := sampleMutants(all, 3, 1); len(first) != 3 || !slices.Equal(first, sampleMutants(all, 3, 1)) ||
		slices.Equal(first, sampleMutants(all, 3, 2)) {
		t.Errorf("seed 1 draws %v and %v, and seed 2 draws %v", first, sampleMutants(all, 3, 1), sampleMutants(all, 3, 2))
	}
}
