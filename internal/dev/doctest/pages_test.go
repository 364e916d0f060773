package doctest

import (
	"io/fs"
	"maps"
	"os"
	"path"
	"regexp"
	"slices"
	"strings"
	"testing"

	"brownout/internal/dev/treetest"
)

const (
	repoRoot = "../../../"
	docsDir  = repoRoot + "docs/"
)

func readFile(t *testing.T, file string) string {
	t.Helper()
	b, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	return string(b)
}

func sortedKeys[V any](m map[string]V) []string { return slices.Sorted(maps.Keys(m)) }

// findFiles returns the files below dir that have one of the extensions.
func findFiles(t *testing.T, dir string, extensions ...string) (files []string) {
	t.Helper()
	err := fs.WalkDir(treetest.DirFS(dir), ".", func(file string, _ fs.DirEntry, err error) error {
		if slices.Contains(extensions, path.Ext(file)) {
			files = append(files, path.Join(dir, file))
		}
		return err
	})
	if err != nil || len(files) == 0 {
		t.Fatalf("%s has %d files: %v", dir, len(files), err)
	}
	return files
}

func TestEachGuideTakesAboutFiveMinutesToRead(t *testing.T) {
	const maxWords = 1200
	for _, dir := range []string{"start", "write", "targets", "diagnose", "automate"} {
		for _, page := range findFiles(t, docsDir+dir, ".md") {
			if words := len(strings.Fields(readFile(t, page))); words > maxWords {
				t.Errorf("%s has %d words, want at most %d; move its exceptions to the reference", page, words, maxWords)
			}
		}
	}
}

func TestDocsIndexListsEveryPage(t *testing.T) {
	index := readFile(t, docsDir+"README.md")
	for _, page := range findFiles(t, docsDir, ".md") {
		name := strings.TrimPrefix(page, docsDir)
		if name != "README.md" && !strings.Contains(index, "("+name+")") {
			t.Errorf("docs/README.md does not list %s", name)
		}
	}
}

var (
	codeFencePattern = regexp.MustCompile("(?ms)^```.*?^```$")
	linkPattern      = regexp.MustCompile(`\]\(([^):#]*)(?:#([^)]*))?\)`)
	headingPattern   = regexp.MustCompile(`(?m)^#+ (.*)$`)
	nonSlugChar      = regexp.MustCompile(`[^\pL\pN_ -]`)
	docsPathMention  = regexp.MustCompile(`(docs/[\w/-]+\.(?:md|yaml))(?:#([\w-]+))?`)
)

// checkLinkTarget fails the test unless file exists and has the anchor, if there is one.
func checkLinkTarget(t *testing.T, from, file, anchor string) {
	t.Helper()
	if _, err := os.Stat(file); err != nil {
		t.Errorf("%s: %v", from, err)
		return
	}
	if anchor == "" {
		return
	}
	for _, h := range headingPattern.FindAllStringSubmatch(codeFencePattern.ReplaceAllString(readFile(t, file), ""), -1) {
		if strings.ReplaceAll(nonSlugChar.ReplaceAllString(strings.ToLower(h[1]), ""), " ", "-") == anchor {
			return
		}
	}
	t.Errorf("%s links to #%s, which %s lacks", from, anchor, file)
}

func TestMarkdownLinksPointToExistingFilesAndHeadings(t *testing.T) {
	pages := []string{
		repoRoot + "README.md",
		repoRoot + "ARCHITECTURE.md",
		repoRoot + "CONTRIBUTING.md",
		repoRoot + "CHANGELOG.md",
	}
	for _, page := range slices.Concat(pages, findFiles(t, docsDir, ".md"), findFiles(t, repoRoot+"kvserver", ".md")) {
		for _, m := range linkPattern.FindAllStringSubmatch(codeFencePattern.ReplaceAllString(readFile(t, page), ""), -1) {
			file := page
			if m[1] != "" {
				file = path.Join(path.Dir(page), m[1])
			}
			checkLinkTarget(t, page, file, m[2])
		}
	}
}

// Comments, messages, scenarios and commands in the manual name pages and examples by their paths.
func TestDocsPathsMentionedInSourceFilesExist(t *testing.T) {
	files := []string{repoRoot + "Makefile", repoRoot + "Containerfile", repoRoot + "action.yml"}
	for _, dir := range strings.Fields("checker cluster cmd docs faults internal kvserver scenarios") {
		files = append(files, findFiles(t, repoRoot+dir, ".go", ".md", ".sh", ".tmpl", ".yaml", ".yml")...)
	}
	for _, file := range files {
		for _, m := range docsPathMention.FindAllStringSubmatch(readFile(t, file), -1) {
			checkLinkTarget(t, file, repoRoot+m[1], m[2])
		}
	}
}
