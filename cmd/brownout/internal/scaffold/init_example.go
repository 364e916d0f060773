package scaffold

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

	"brownout/cmd/brownout/internal/console"
	"brownout/cmd/brownout/internal/usage"
	"brownout/docs"
	"brownout/internal/nearest"
	"brownout/internal/report/text"
	"brownout/internal/run/owner"
)

// printExamples lists the examples, each with the packages that it needs.
func printExamples(w io.Writer) {
	const indent = 12
	if !console.IsTerminal(os.Stdout) {
		for _, e := range Examples {
			fmt.Fprintf(w, "%-*s%s; needs %s\n", indent, e.Name, e.summary, e.requirements())
		}
		return
	}

	for _, e := range Examples {
		usage.PrintHelpRow(w, indent, e.Name, e.summary)
		usage.PrintHelpRow(w, indent, "", "needs "+e.requirements())
	}
	fmt.Fprintln(w, "\nTo write one into this directory: brownout init --example NAME")
}

// requirements returns the packages that the example needs, and their source.
func (e example) requirements() string {
	switch {
	case e.debian != nil:
		return strings.Join(e.debian, ", ") + " (apt)"
	case e.Conda != nil:
		return strings.Join(e.Conda, ", ") + " (conda-forge)"
	}
	return cmp.Or(e.needs, "only brownout")
}

// installCommand returns the shell command that installs the example's packages, or "" if it needs none.
func (e example) installCommand() string {
	switch {
	case e.debian != nil:
		return "sudo apt install " + strings.Join(e.debian, " ")
	case e.Conda != nil:
		return "sudo micromamba create -p /opt/" + e.Name + " -c conda-forge \\\n  " + strings.Join(e.Conda, " ")
	}
	return ""
}

// initExampleCommand returns the command line that writes an example to file.
func initExampleCommand(name, file string) string {
	if file == DefaultScenarioFile {
		return usage.SuggestedCommand("init", "--example", name)
	}
	return usage.SuggestedCommand("init", file, "--example", name)
}

// FindExample returns the named example. Its error suggests a command that writes a similar one to file.
func FindExample(name, file string) (example, error) {
	var names []string
	for _, e := range Examples {
		if e.Name == name {
			return e, nil
		}
		names = append(names, e.Name)
	}
	if match := nearest.BestMatch(name, names); match != "" {
		return example{}, usage.ErrorWithHint(fmt.Sprintf("no example %q", name), initExampleCommand(match, file))
	}
	return example{}, usage.ErrorWithHint(fmt.Sprintf("no example %q; want one of %s", name, strings.Join(names, ", ")),
		usage.SuggestedCommand("init", "--example"))
}

// initExample writes the scenario of the example opt.example to file, and the example's other files next to it. If file
// is a directory or has no extension, the scenario gets the default name in that directory.
func initExample(file string, opt initOptions) error {
	e, err := FindExample(opt.example, file)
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
			return usage.ErrorWithHint(fmt.Sprintf("the example %s has several files, so init cannot print it", e.Name),
				usage.SuggestedCommand("init", "--example", e.Name))
		}
		_, err := console.Stdout.Write(source)
		return err
	}
	if info, err := os.Stat(file); filepath.Ext(file) == "" || (err == nil && info.IsDir()) {
		file = filepath.Join(file, DefaultScenarioFile)
	}
	if base := filepath.Base(file); base == schemaFile || slices.Contains(e.files, base) {
		return &console.UsageError{Err: fmt.Errorf("init %q: want the name of a scenario file, such as scenario.yaml",
			file)}
	}
	if err := e.write(file, source, opt); err != nil {
		return err
	}
	e.printNextSteps(console.Stdout, file, source)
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
				usage.SuggestedCommand("init", filepath.Join(dir, e.Name)+"/", "--example", e.Name))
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
		content, err := e.ReadFile(name)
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
		fmt.Fprintf(console.Stdout, "Wrote the files that it uses: %s.\n", strings.Join(e.files, ", "))
	}
	if e.hasGoTests {
		fmt.Fprintf(console.Stdout, "Wrote the package that its tests use: %s.\n", defaultGoPackageDir)
	}
	return nil
}

// ReadFile returns one of the example's other files.
func (e example) ReadFile(name string) ([]byte, error) {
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
	step("Preview", console.CommandLine(command, file, "--dry-run"))
	step("Run", console.SudoCommandLine(command, file))
	if e.hasGoTests {
		step("Test", commandInDir(filepath.Dir(file), "go test -exec sudo ."))
	}

	note := e.note
	if bytes.Contains(source, []byte(examplePostgreSQLDir)) && !console.IsFile(examplePostgreSQLDir+"/postgres") {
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
