package scenarios

import (
	"cmp"
	"os"
	"path/filepath"
	"strings"

	"brownout/internal/nearest"
)

// notFoundError returns the error for a name that is neither a file nor a built-in scenario. It suggests a similar
// file, or else similar built-in scenarios.
func notFoundError(arg string) *Error {
	dir, base := filepath.Split(arg)
	stem := strings.TrimSuffix(base, filepath.Ext(base))
	entries, _ := os.ReadDir(cmp.Or(dir, ".")) // if the directory is unreadable, no file is suggested
	files := map[string]string{}
	var stems []string
	for _, e := range entries {
		if ext := filepath.Ext(e.Name()); (ext == ".yaml" || ext == ".yml") && e.Name() != base && !e.IsDir() {
			name := strings.TrimSuffix(e.Name(), ext)
			stems = append(stems, name)
			files[name] = dir + e.Name()
		}
	}
	e := &Error{File: arg, Msg: "no such file or built-in scenario", Err: os.ErrNotExist}
	similar := nearest.MultiWordMatches(stem, builtinNames())
	if _, ok := Get(stem); ok {
		similar = []string{stem}
	}
	e.Hint = cmp.Or(nearest.DidYouMean(similar),
		"brownout list shows the built-in scenarios; brownout init writes a file")
	if file := cmp.Or(files[stem], files[nearest.BestMatch(stem, stems)]); file != "" {
		e.Hint = "did you mean " + file + "?"
	}
	return e
}
