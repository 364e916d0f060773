package scaffold

import (
	"bytes"
	"cmp"
	"embed"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"text/template"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"brownout/cmd/brownout/internal/console"
	"brownout/cmd/brownout/internal/execute"
	"brownout/cmd/brownout/internal/usage"
	"brownout/internal/nearest"
	"brownout/internal/plan"
	"brownout/internal/report/text"
	"brownout/internal/run"
	"brownout/internal/run/owner"
	"brownout/internal/target"
	"brownout/internal/target/compose"
	"brownout/internal/target/program"
	"brownout/scenarios"
)

// schemaFile is the JSON schema that init writes next to a scenario, for editors.
const schemaFile = "brownout.schema.json"

// DefaultScenarioFile is the file that init writes unless the user names another.
const DefaultScenarioFile = "scenario.yaml"

//go:embed init.yaml.tmpl
var initTemplate string

type initOptions struct {
	target, fromScenario string
	example              string
	goPackage            bool
	force                bool
	composeFiles         []string
	images               []string
	goPackageFiles       embed.FS
}

func NewInitCommand(goPackageFiles embed.FS) *cobra.Command {
	opt := initOptions{goPackageFiles: goPackageFiles}
	cmd := &cobra.Command{
		Use:   "init [FILE]",
		Short: "Write a commented scenario to start from",
		Long: `Write a commented scenario that runs as it is. FILE defaults to scenario.yaml;
"-" prints the scenario instead. This needs no root.

init also writes ` + schemaFile + ` next to FILE. The scenario's first line
refers to it, so editors with YAML support complete and validate its fields.

With --example NAME, init writes a complete example with the files that it uses,
and prints what to install. FILE may then be a directory. Without a name,
--example lists the examples.

With --go-package, init writes or updates brownouttest, a package for Go tests
that needs no change to go.mod. FILE is then its directory, by default
` + defaultGoPackageDir + `.`,
		Example: `  brownout init
  brownout init --example                    # list the examples
  brownout init --example postgresql
  brownout init etcd.yaml --target etcd
  brownout init mine.yaml --target exec      # your own program
  brownout init --compose compose.yaml       # the services of a compose file
  brownout init --go-package                 # for go test
  brownout init --from partition-leader      # copy a built-in scenario`,
		Args: usage.WithHint(cobra.MaximumNArgs(1)),
		RunE: func(cmd *cobra.Command, args []string) error {
			if opt.goPackage {
				for _, other := range []string{"target", "from", "compose", "images", "example"} {
					if cmd.Flags().Changed(other) {
						return usage.ErrorWithHint("--go-package writes no scenario, so it takes no --"+other,
							usage.SuggestedCommand("init", "--go-package"))
					}
				}
				return initGoPackage(append(args, defaultGoPackageDir)[0], opt)
			}

			file := append(args, DefaultScenarioFile)[0]
			if !cmd.Flags().Changed("example") {
				return initScenario(file, opt)
			}
			for _, other := range []string{"target", "from", "compose", "images"} {
				if cmd.Flags().Changed(other) {
					return usage.ErrorWithHint("an example is a complete scenario, so it takes no --"+other,
						initExampleCommand(opt.example, file))
				}
			}
			return initExample(file, opt)
		},
	}
	// The flag parser has no optional values, so "--example" without a name arrives as an error.
	cmd.SetFlagErrorFunc(func(cmd *cobra.Command, err error) error {
		if e, ok := errors.AsType[*pflag.ValueRequiredError](err); ok && e.GetFlag().Name == "example" {
			printExamples(console.Stdout)
			return nil
		}
		return cmd.Root().FlagErrorFunc()(cmd, err)
	})
	f := cmd.Flags()
	f.StringVar(&opt.target, "target", "", "target `kind`: "+strings.Join(target.Names(), ", ")+
		" (default: "+target.DefaultKind+", or that of --from)")
	f.StringVar(&opt.fromScenario, "from", "", "`name` of a built-in scenario to copy; see brownout list")
	f.StringVar(&opt.example, "example", "", "`name` of an example to write with its files; without a name, list them")
	f.StringArrayVar(&opt.composeFiles, "compose", nil,
		"compose `file` whose services are the nodes, or its directory; repeat it for override files")
	f.StringArrayVar(&opt.images, "images", nil,
		"docker save `archive` or OCI layout, for --compose (default: images.tar next to the compose file)")
	f.BoolVar(&opt.goPackage, "go-package", false, "write the package brownouttest into your Go module, or update it")
	f.BoolVar(&opt.force, "force", false, "overwrite existing files")
	return cmd
}

func initScenario(file string, opt initOptions) error {
	source, install, err := opt.scenarioSource(file)
	if err != nil {
		return &console.UsageError{Err: err}
	}
	if file == "-" {
		_, err := console.Stdout.Write(source)
		return err
	}
	if file == "" || filepath.Base(file) == schemaFile {
		return &console.UsageError{Err: fmt.Errorf("init %q: want the name of a scenario file, such as scenario.yaml",
			file)}
	}
	if err := createScenarioAndSchema(file, source, opt.force); err != nil {
		return err
	}
	if install != "" {
		fmt.Fprintf(console.Stdout, "\nInstall    %s\n", install)
	}
	file = unambiguousScenarioPath(file)
	fmt.Fprintf(console.Stdout, "\nPreview    %s\nRun        %s\n", console.CommandLine("run", file, "--dry-run"),
		console.SudoCommandLine("run", file))
	return nil
}

// createScenarioAndSchema creates a scenario file, and the JSON schema next to it. It keeps an existing schema
// unless force is set.
func createScenarioAndSchema(file string, source []byte, force bool) error {
	schema, err := scenarios.Schema()
	if err != nil {
		return err
	}
	if err := owner.MkdirAll(filepath.Dir(file), 0o755); err != nil {
		return err
	}
	header := "# yaml-language-server: $schema=./" + schemaFile + "\n"
	if err := createFile(file, append([]byte(header), source...), force); err != nil {
		return err
	}
	schemaPath := filepath.Join(filepath.Dir(file), schemaFile)
	if err := createFile(schemaPath, schema, force); err == nil {
		fmt.Fprintf(console.Stdout, "Wrote %s, and %s for your editor.\n", file, schemaPath)
	} else if !errors.Is(err, fs.ErrExist) {
		return err
	} else {
		fmt.Fprintf(console.Stdout, "Wrote %s.\n", file)
		if !fileHasContent(schemaPath, schema) {
			fmt.Fprintf(console.Stdout, "Kept %s, which differs from this version's; to update it: %s > %s\n",
				schemaPath, console.CommandLine("schema"), text.QuoteCommand(schemaPath))
		}
	}
	return nil
}

// scenarioSource returns the text of the new scenario, and advice on what must be installed before the scenario can
// run.
func (opt initOptions) scenarioSource(file string) (source []byte, install string, err error) {
	if opt.composeFiles != nil || opt.images != nil || opt.target == compose.Kind.Name {
		source, imageCommands, err := opt.starterFromCompose(file)
		return source, strings.Join(imageCommands, "\n           "), err
	}
	def, ok := target.Lookup(cmp.Or(opt.target, target.DefaultKind))
	if !ok {
		hint := cmp.Or(nearest.Hint(opt.target, target.Names()), "want "+strings.Join(target.Names(), ", "))
		return nil, "", fmt.Errorf("--target %q: %s", opt.target, hint)
	}
	if opt.fromScenario == "" {
		source, err = starterScenario(file, def)
		return source, missingProgramHint(def.Name), err
	}
	if _, err = execute.BuiltinScenarioSource(opt.fromScenario); err != nil {
		return nil, "", fmt.Errorf("--from: %w", err)
	}
	var set []string
	if opt.target != "" {
		set = []string{"target.kind=" + opt.target}
	}

	load := scenarios.LoadBuiltin
	if file == "-" {
		load = scenarios.Load // Output masks passwords, so a printed scenario takes them from the environment.
	}
	sc, source, err := load(opt.fromScenario, set)
	if err == nil {
		_, err = scenarios.Resolve(sc, sc.Seed, console.Version)
	}
	if err != nil {
		return nil, "", fmt.Errorf("%s does not run on %s; choose another scenario, or remove --from:\n%w",
			opt.fromScenario, def.Name, err)
	}
	return source, missingProgramHint(cmp.Or(sc.Target.Kind, target.DefaultKind)), nil
}

// missingProgramHint returns installation advice if this host lacks the target's program, and otherwise "".
func missingProgramHint(kind string) string {
	if err := target.CheckInstalled(kind); err != nil {
		return err.Error()
	}
	return ""
}

// starterScenario returns the commented example scenario for a target.
func starterScenario(file string, def target.Def) ([]byte, error) {
	data := struct {
		File, Name, Kind, Kinds string
		Protocols               string
		Exec                    bool
		Config                  map[string]string
		Guarantees              []string
	}{
		File: "FILE", Name: scenarioName(file), Kind: def.Name, Kinds: strings.Join(target.Names(), ", "),
		Exec: def.Name == program.Kind.Name, Config: def.DurableConfig,
		Protocols: strings.Join(plan.ProtocolNames(), ", "),
	}
	if base := unambiguousScenarioPath(filepath.Base(file)); file != "-" && text.QuoteCommand(base) == base {
		data.File = base
	}
	g := target.Guarantees(plan.Target{Kind: def.Name, Nodes: 3, Config: def.DurableConfig})
	for _, c := range []struct {
		expectation string
		run.Claim
	}{{"linearizable", g.Consistency}, {"no acknowledged write is lost", g.Durability}} {
		line := "- " + c.expectation
		if c.Promised == run.PromisedNo {
			line = fmt.Sprintf("%-32s # %s does not guarantee this", line, def.Name)
		}
		data.Guarantees = append(data.Guarantees, line)
	}
	t, err := template.New("init").Parse(initTemplate)
	if err != nil {
		return nil, err
	}
	var b bytes.Buffer
	err = t.Execute(&b, data)
	return b.Bytes(), err
}

var nameWordPattern = regexp.MustCompile(`[a-z0-9]+`)

// scenarioName derives a valid scenario name from a file name.
func scenarioName(file string) string {
	const fallback = "my-scenario"
	stem := strings.TrimSuffix(filepath.Base(file), filepath.Ext(file))
	name := strings.Join(nameWordPattern.FindAllString(strings.ToLower(stem), -1), "-")
	if _, err := scenarios.Parse([]byte("version: 1\nname: "+name+"\ntimeline: {baseline: 5s}\n"), file); err != nil {
		return fallback
	}
	return name
}

// unambiguousScenarioPath returns file in a form that "brownout run" cannot mistake for a built-in scenario or a flag.
func unambiguousScenarioPath(file string) string {
	if _, builtin := scenarios.Get(file); builtin || strings.HasPrefix(file, "-") {
		return "./" + file
	}
	return file
}

// createFile writes a new file. Without force, an existing file is an error that matches [fs.ErrExist].
func createFile(name string, content []byte, force bool) error {
	mode := os.O_EXCL
	if force {
		mode = os.O_TRUNC
	}
	f, err := owner.OpenFile(name, os.O_WRONLY|os.O_CREATE|mode, 0o644)
	if errors.Is(err, fs.ErrExist) {
		return fmt.Errorf("%s: %w; choose another name, or overwrite it with --force", name, fs.ErrExist)
	}
	if err != nil {
		return err
	}
	_, err = f.Write(content)
	return errors.Join(err, f.Close())
}

func fileHasContent(name string, content []byte) bool {
	b, err := os.ReadFile(name)
	return err == nil && bytes.Equal(bytes.TrimSpace(b), bytes.TrimSpace(content))
}
