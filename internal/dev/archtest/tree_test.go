package archtest

import (
	"io/fs"
	"os"
	"path"
	"regexp"
	"slices"
	"strings"
	"testing"
	"testing/fstest"

	"brownout/internal/dev/needs"
	"brownout/internal/dev/treetest"
)

func TestGitGoAndTestsIgnoreTheSameDirectories(t *testing.T) {
	for file, pattern := range map[string]string{".gitignore": `(?m)^(\w+)/$`, "go.mod": `(?m)^\t(\w+)$`} {
		text, err := os.ReadFile("../../../" + file)
		if err != nil {
			t.Fatal(err)
		}

		var dirs []string
		for _, match := range regexp.MustCompile(pattern).FindAllSubmatch(text, -1) {
			dirs = append(dirs, string(match[1]))
		}
		slices.Sort(dirs)
		if !slices.Equal(dirs, treetest.IgnoredDirs) {
			t.Errorf("%s ignores %q, but the tests ignore %q", file, dirs, treetest.IgnoredDirs)
		}
	}
}

func TestWalkOfTheTreeSkipsIgnoredDirectories(t *testing.T) {
	tree := fstest.MapFS{"runs/app.go": {}, ".git/HEAD": {}, "guide/runs/plan.yaml": {}, "guide/runs.md": {}}
	dir := t.TempDir()
	if err := os.CopyFS(dir, tree); err != nil {
		t.Fatal(err)
	}

	var got []string
	err := fs.WalkDir(treetest.DirFS(dir), ".", func(file string, _ fs.DirEntry, err error) error {
		got = append(got, file)
		return err
	})
	if want := []string{".", "guide", "guide/runs.md"}; err != nil || !slices.Equal(got, want) {
		t.Errorf("visited %q, %v; want %q", got, err, want)
	}
}

func TestPlainGoTestSelectsTheDefaultTierInEveryPackage(t *testing.T) {
	otherTier := regexp.MustCompile(`(?m)^func (` + strings.Join(needs.Prefixes, "|") + `)`)
	selection := regexp.MustCompile(`func TestMain.*\n\t(needs\.)?DefaultTier\(\)`)
	hasOtherTier, selectsTier := map[string]bool{}, map[string]bool{}

	tree := treetest.DirFS("../../..")
	err := fs.WalkDir(tree, ".", func(file string, _ fs.DirEntry, err error) error {
		if err != nil || !strings.HasSuffix(file, "_test.go") {
			return err
		}
		src, err := fs.ReadFile(tree, file)
		if otherTier.Match(src) {
			hasOtherTier[path.Dir(file)] = true
		}
		if selection.Match(src) {
			selectsTier[path.Dir(file)] = true
		}
		return err
	})
	if err != nil || len(hasOtherTier) == 0 {
		t.Fatalf("found %d packages with other tiers: %v", len(hasOtherTier), err)
	}

	for dir := range hasOtherTier {
		if !selectsTier[dir] {
			t.Errorf("%s has tests outside make test: begin its TestMain with needs.DefaultTier()", dir)
		}
	}
}

func TestFoldersOfTheMainPathStaySmall(t *testing.T) {
	for dir, limit := range map[string]int{
		"cmd/brownout":            12,
		"cluster":                 55,
		"scenarios":               55,
		"internal/analysis/judge": 55,
	} {
		files, _ := fs.Glob(treetest.DirFS("../../.."), dir+"/*.go")
		files = slices.DeleteFunc(files, func(file string) bool { return strings.HasSuffix(file, "_test.go") })
		if len(files) == 0 || len(files) > limit {
			t.Errorf("%s has %d source files, want 1 to %d: give a part of it its own package", dir, len(files), limit)
		}
	}
}
