package main

import (
	"bytes"
	"cmp"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"brownout/docs"
	"brownout/internal/nearest"
	"brownout/internal/report/text"
	"brownout/internal/run/owner"
)

// printExamples lists the examples, each with the packages that it needs.
func printExamples(w io.Writer) {
	const indent = 12
	if !isTerminal(os.Stdout) {
		for _, e := range examples {
			fmt.Fprintf(w, "%-*s%s; needs %s\n", indent, e.name, e.summary, e.requirements())
		}
		return
	}

	for _, e := range examples {
		printHelpRow(w, indent, e.name, e.summary)
		printHelpRow(w, indent, "", "needs "+e.requirements())
	}
	fmt.Fprintln(w, "\nTo write one into this directory: brownout init --example NAME")
}

// requirements returns the packages that the example needs, and their source.
func (e example) requirements() string {
	switch {
	case e.debian != nil:
		return strings.Join(e.debian, ", ") + " (apt)"
	case e.conda != nil:
		return strings.Join(e.conda, ", ") + " (conda-forge)"
	}
	return cmp.Or(e.needs, "only brownout")
}

// installCommand returns the shell command that installs the example's packages, or "" if it needs none.
func (e example) installCommand() string {
	switch {
	case e.debian != nil:
		return "sudo apt install " + strings.Join(e.debian, " ")
	case e.conda != nil:
		return "sudo micromamba create -p /opt/" + e.name + " -c conda-forge \\\n  " + strings.Join(e.conda, " ")
	}
	return ""
}

// initExampleCommand returns the command line that writes an example to file.
func initExampleCommand(name, file string) string {
	if file == defaultScenarioFile {
		return suggestedCommand("init", "--example", name)
	}
	return suggestedCommand("init", file, "--example", name)
}

// findExample returns the named example. Its error suggests a command that writes a similar one to file.
func findExample(name, file string) (example, error) {
	var names []string
	for _, e := range examples {
		if e.name == name {
			return e, nil
		}
		names = append(names, e.name)
	}
	if match := nearest.BestMatch(name, names); match != "" {
		return example{}, usageErrorWithHint(fmt.Sprintf("no example %q", name), initExampleCommand(match, file))
	}
	return example{}, usageErrorWithHint(fmt.Sprintf("no example %q; want one of %s", name, strings.Join(names, ", ")),
		suggestedCommand("init", "--example"))
}

// initExample writes the scenario of the example opt.example to file, and the example's other files next to it. If file
// is a directory or has no extension, the scenario gets the default name in that directory.
func initExample(file string, opt initOptions) error {
	e, err := findExample(opt.example, file)
	if err != nil {
		return err
	}
	source, err := docs.Examples.ReadFile(e.scenario)
	if err != nil {
		return err
	}
	source = useInstalledPostgreSQL(source, os.DirFS("/"))
	if file == "-" {
		if e.files != nil {
			return usageErrorWithHint(fmt.Sprintf("the example %s has several files, so init cannot print it", e.name),
				suggestedCommand("init", "--example", e.name))
		}
		_, err := stdout.Write(source)
		return err
	}
	if info, err := os.Stat(file); filepath.Ext(file) == "" || (err == nil && info.IsDir()) {
		file = filepath.Join(file, defaultScenarioFile)
	}
	if base := filepath.Base(file); base == schemaFile || slices.Contains(e.files, base) {
		return &usageError{fmt.Errorf("init %q: want the name of a scenario file, such as scenario.yaml", file)}
	}
	if err := e.write(file, source, opt); err != nil {
		return err
	}
	e.printNextSteps(stdout, file, source)
	return nil
}

// write creates the scenario file with the given source, and the example's other files. Without force, it writes
// nothing if one of them exists.
func (e example) write(file string, source []byte, opt initOptions) error {
	dir := filepath.Dir(file)
	targets := []string{file}
	for _, name := range e.files {
		targets = append(targets, filepath.Join(dir, name))
	}
	for _, target := range targets {
		if _, err := os.Lstat(target); err == nil && !opt.force {
			return fmt.Errorf("%s: %w; overwrite it with --force, or use a new directory: %s", target, fs.ErrExist,
				suggestedCommand("init", filepath.Join(dir, e.name)+"/", "--example", e.name))
		}
	}
	if err := owner.MkdirAll(dir, 0o755); err != nil {
		return err
	}
	if e.hasGoTests {
		if err := writeGoPackage(filepath.Join(dir, defaultGoPackageDir), opt); err != nil {
			return err
		}
	}
	for _, name := range e.files {
		content, err := e.readFile(name)
		if err != nil {
			return err
		}
		if err := createFile(filepath.Join(dir, name), content, opt.force); err != nil {
			return err
		}
	}
	if err := createScenarioAndSchema(file, source, opt.force); err != nil {
		return err
	}
	if e.files != nil {
		fmt.Fprintf(stdout, "Wrote the files that it uses: %s.\n", strings.Join(e.files, ", "))
	}
	if e.hasGoTests {
		fmt.Fprintf(stdout, "Wrote the package that its tests use: %s.\n", defaultGoPackageDir)
	}
	return nil
}

// readFile returns one of the example's other files.
func (e example) readFile(name string) ([]byte, error) {
	// Under their own names, these would make the directory a separate module, which cannot be embedded. A test
	// imports a package of that module.
	if name == "go.mod" || name == "go.sum" || strings.HasSuffix(name, "_test.go") {
		name += ".txt"
	}
	return docs.Examples.ReadFile(path.Join(path.Dir(e.scenario), name))
}

// printNextSteps prints the commands that install, prepare and run the example, whose scenario is now in file.
func (e example) printNextSteps(w io.Writer, file string, source []byte) {
	step := func(label, commands string) {
		if commands != "" {
			fmt.Fprintf(w, "%-11s%s\n", label, strings.ReplaceAll(commands, "\n", "\n           "))
		}
	}
	fmt.Fprintln(w)
	step("Install", e.installCommand())
	var prepare []string
	for _, command := range e.prepare {
		prepare = append(prepare, commandInDir(filepath.Dir(file), command))
	}
	step("Build", strings.Join(prepare, "\n"))
	command := cmp.Or(e.command, "run")
	file = unambiguousScenarioPath(file)
	step("Preview", commandLine(command, file, "--dry-run"))
	step("Run", sudoCommandLine(command, file))
	if e.hasGoTests {
		step("Test", commandInDir(filepath.Dir(file), "go test -exec sudo ."))
	}

	note := e.note
	if bytes.Contains(source, []byte(examplePostgreSQLDir)) && !isFile(examplePostgreSQLDir+"/postgres") {
		note = "The scenario looks for PostgreSQL in " + examplePostgreSQLDir +
			". If you install another version, change that path in target.env."
	}
	if note != "" {
		fmt.Fprintf(w, "\n%s\n", text.Wrap(note, 80, 0))
	}
}

// commandInDir returns a shell command that runs command in dir.
func commandInDir(dir, command string) string {
	if dir == "." {
		return command
	}
	return fmt.Sprintf("(%s && %s)", text.QuoteCommand("cd", unambiguousScenarioPath(dir)), command)
}

// examplePostgreSQLDir is the directory in which the examples look for PostgreSQL's programs. Each release of Debian
// and Ubuntu has another version number in this path.
const examplePostgreSQLDir = "/usr/lib/postgresql/15/bin"

// useInstalledPostgreSQL makes a scenario use the newest PostgreSQL that is installed in the file system root. It
// returns source unchanged if there is none.
func useInstalledPostgreSQL(source []byte, root fs.FS) []byte {
	servers, _ := fs.Glob(root, "usr/lib/postgresql/*/bin/postgres") // the pattern is valid
	newest := 0
	for _, server := range servers {
		if major, err := strconv.Atoi(path.Base(path.Dir(path.Dir(server)))); err == nil {
			newest = max(newest, major)
		}
	}
	if newest == 0 {
		return source
	}
	return bytes.ReplaceAll(source, []byte(examplePostgreSQLDir), fmt.Appendf(nil, "/usr/lib/postgresql/%d/bin", newest))
}
