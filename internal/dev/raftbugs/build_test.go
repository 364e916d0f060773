package main

import (
	"fmt"
	"strings"
	"testing"
)

func TestEditChangesOneFragmentOfOneFunction(t *testing.T) {
	const source = "package p\nfunc f() bool { return a > b }\nfunc g() bool { return a > b && b > c }\n"

	for _, tt := range []struct{ function, fragment, want string }{
		{"f", "> b", "a > b || (activeBug == \"x\") }\nfunc g() bool { return a > b && b > c }"},
		{"g", "b", `g has "b" 3 times`},
		{"f", "> c", `f has "> c" 0 times`},
		{"h", "> b", "no function h"},
	} {
		edited, err := edit{"p.go", tt.function, tt.fragment, "$0 || $BUG"}.apply([]byte(source), "x")
		if got := fmt.Sprint(string(edited), err); !strings.Contains(got, tt.want) {
			t.Errorf("%s, %q: got %s, want %s", tt.function, tt.fragment, got, tt.want)
		}
	}
}
