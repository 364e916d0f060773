package archtest

import (
	"fmt"
	"go/build"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// goPackageDir holds the package that users copy into their own modules.
const goPackageDir = "../../../cmd/brownout/brownouttest"

func TestGoPackageImportsOnlyWhatCompilesQuickly(t *testing.T) {
	allowed := splitPaths(`bytes context encoding/json errors flag fmt io io/fs net net/netip os os/exec path/filepath
		regexp runtime runtime/debug slices strconv strings sync sync/atomic syscall testing time`)
	pkg, err := build.ImportDir(goPackageDir, 0)
	if err != nil {
		t.Fatal(err)
	}
	for _, path := range pkg.Imports {
		if !slices.Contains(allowed, path) {
			t.Errorf("brownouttest imports %s, which every user would have to compile", path)
		}
	}
}

// The compiler checks only the language against a module's go line, not the library.
func TestGoPackageCallsNoFunctionThatIsNewerThanGo121(t *testing.T) {
	goRoot, err := exec.CommandContext(t.Context(), "go", "env", "GOROOT").Output()
	if err != nil {
		t.Fatal(err)
	}
	source := concatenateFiles(t, goPackageDir+"/*.go")
	newerAPI := concatenateFiles(t, strings.TrimSpace(string(goRoot))+"/api/go1.2[2-9].txt")
	if newerAPI == "" {
		t.Skip("this Go installation has no directory api")
	}

	for _, match := range regexp.MustCompile(`(\w+), func (\w+)`).FindAllStringSubmatch(newerAPI, -1) {
		name := fmt.Sprintf("%s.%s", match[1], match[2])
		if strings.Contains(source, name+"(") || strings.Contains(source, name+"[") {
			t.Errorf("brownouttest calls %s", name)
		}
	}
}

func concatenateFiles(t *testing.T, pattern string) string {
	var text strings.Builder
	files, _ := filepath.Glob(pattern)
	for _, file := range files {
		content, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		text.Write(content)
	}
	return text.String()
}
