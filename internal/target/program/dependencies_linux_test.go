package program

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

func TestDependenciesAreFoundThroughScriptsAndSymlinks(t *testing.T) {
	dir, err := filepath.EvalSymlinks(t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	expand := strings.NewReplacer("@", dir).Replace
	for name, text := range map[string]string{
		"env/bin/envd": "#!/bin/sh\n", "env/conda-meta/history": "", "so/lib/libx.so.1": "", "java/libs/a.jar": "",
		"me/bin/tool": "#!/bin/sh\n", "me/lib/notes": "", "me/.ssh/key": "", "data/table": "",
		"app/server":     "#!/bin/sh\n",
		"app/direct.sh":  "#!/bin/sh\n# @/me/bin/tool\nexec @/env/bin/envd --data @/data/table\n",
		"app/prefix.sh":  "#!/bin/sh\nP=${PREFIX:-@/env}\nexec $P/bin/envd\n",
		"app/sibling.sh": "#!/bin/sh\nLD_LIBRARY_PATH=@/so/lib exec \"$(dirname \"$0\")/server\"\n",
		"app/loop.sh":    "#!/bin/sh\n@/app/loop.sh; envd\n",
	} {
		path, mode := filepath.Join(dir, name), os.FileMode(0o644)
		if text != "" {
			mode = 0o755
		}
		err := errors.Join(os.MkdirAll(filepath.Dir(path), 0o755), os.WriteFile(path, []byte(expand(text)), mode),
			os.Chmod(path, mode))
		if err != nil {
			t.Fatal(err)
		}
	}
	if err := os.Symlink("../env/bin/envd", filepath.Join(dir, "app/link")); err != nil {
		t.Fatal(err)
	}
	t.Setenv("PATH", expand("/bin:@/env/bin"))
	for _, tt := range []struct{ text, show, path string }{
		{"@/app/direct.sh", "@/app/direct.sh @/env @/env/bin/envd", ""},
		{"@/app/prefix.sh", "@/app/prefix.sh @/env", ""},
		{"@/app/sibling.sh", "@/app/server @/app/sibling.sh @/so/lib", ""},
		{"@/app/loop.sh", "@/app/loop.sh @/env @/env/bin/envd", "@/env/bin"},
		{"@/app/link", "@/app/link @/env @/env/bin/envd", ""},
		{"java -cp '@/java/libs/*'", "@/java/libs", ""},
		{"PATH=@/me/bin:/bin", "@/me/bin", ""},
		{"sh -c 'cat @/data @/me / /proc/self/exe'", "", ""},
	} {
		show, path := Dependencies(expand(tt.text))
		show = slices.DeleteFunc(show, func(p string) bool {
			// Ignore the shell and its libraries.
			return p != "/" && !strings.HasPrefix(p, dir) && !strings.HasPrefix(p, "/proc")
		})
		if strings.Join(show, " ") != expand(tt.show) || strings.Join(path, " ") != expand(tt.path) {
			t.Errorf("%s: got %v and PATH %v, want %s and %s", tt.text, show, path, tt.show, tt.path)
		}
	}
}
