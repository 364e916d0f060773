package symbols

import (
	"runtime/debug"
	"testing"
)

func TestGoFunctionsOriginFollowsItsModule(t *testing.T) {
	build := &debug.BuildInfo{
		Main: debug.Module{Path: "shop"},
		Deps: []*debug.Module{
			{Path: "shop/contrib", Version: "v1.0.0"},
			{Path: "example.org/api", Version: "v1.0.0", Replace: &debug.Module{Path: "../api"}},
			{Path: "golang.org/x/sync", Version: "v0.1.0"},
		},
	}
	for name, want := range map[string]Origin{
		"main.reserve":                        FromApplication,
		"shop/cart.(*Cart).Add":               FromApplication,
		"example.org/api.Check":               FromApplication,
		"shop/contrib/cache.Get":              FromLibrary,
		"example.org/unlisted.Get":            FromLibrary,
		"golang.org/x/sync/semaphore.Acquire": FromRuntime,
		"net/http.(*conn).serve":              FromRuntime,
		"slices.Sort[example.org/api.T]":      FromRuntime,
		"shopping.Do":                         FromRuntime,
	} {
		if got := goOrigin(name, build); got != want {
			t.Errorf("goOrigin(%q) = %d, want %d", name, got, want)
		}
	}
}

func TestNativeFunctionsOriginFollowsItsFile(t *testing.T) {
	for _, tt := range []struct {
		name, file string
		want       Origin
	}{
		{"ExecSort", "postgres", FromApplication},
		{"std::sort", "server", FromRuntime},
		{"deflate", "libz.so.1", FromLibrary},
		{"qsort", "libc.so.6", FromRuntime},
	} {
		if got := nativeOrigin(tt.name, tt.file); got != tt.want {
			t.Errorf("nativeOrigin(%q, %q) = %d, want %d", tt.name, tt.file, got, tt.want)
		}
	}
}
