package campaigns

// This file has the commands that read stored profiles: show, report, merge and the comparison of profiles.

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"brownout/cmd/brownout/internal/console"
	"brownout/cmd/brownout/internal/execute"
	"brownout/internal/campaign/profile"
	profilereport "brownout/internal/campaign/profile/report"
	"brownout/internal/report/theme"
	"brownout/internal/run/owner"
)

// IsProfileDir reports whether dir holds a profile, or a merge of a profile's shards.
func IsProfileDir(dir string) bool {
	return console.IsFile(filepath.Join(dir, profile.StateFile)) || execute.IsMergeOf("profile")(dir)
}

// ProfileShards returns the directories that hold the trials of the profile in dir.
func ProfileShards(dir string) []string {
	if record, isMerged := execute.ReadMergeRecord(dir, "profile"); isMerged {
		return record.Shards
	}
	return []string{dir}
}

// readProfile computes the results of the profile, the shard or the merge in dir. notes lists the shards that a merge
// skips or lacks.
func readProfile(dir string) (results profile.Results, notes []string, err error) {
	if record, isMerged := execute.ReadMergeRecord(dir, "profile"); isMerged {
		results, notes, err = profile.Merge(dir, record.Shards)
	} else {
		results, err = profile.Read(dir)
	}
	if err != nil {
		return results, nil, &console.UsageError{Err: err}
	}
	return results, notes, nil
}

// concludeProfile writes the tables and the page of a profile into dir, and prints it. It returns a nonzero exit code
// as an error.
func concludeProfile(o *console.Output, dir string) error {
	results, notes, err := readProfile(dir)
	if err != nil {
		return err
	}
	warn(o, notes...)
	if err := profilereport.Write(dir, results); err != nil {
		return err
	}
	return printProfile(o, results)
}

// printProfile prints a profile's result. It returns a nonzero exit code as an error.
func printProfile(o *console.Output, r profile.Results) error {
	if o.JSON {
		if err := o.PrintJSON(r); err != nil {
			return err
		}
	} else {
		fmt.Fprint(o.Out, profilereport.Screen(r, o.Term.Width))
		if finding, ok := r.MainFinding(); ok {
			fmt.Fprintf(o.Out, "Finding    %s\n", console.CommandLine("show", finding.Run))
		}
		printPageAndPoints(o, r.Dir, profilereport.PageFile)
	}
	return console.ExitWith(r.Verdict())
}

func showProfile(_ context.Context, o *console.Output, dir string) error {
	results, notes, err := readProfile(dir)
	if err != nil {
		return err
	}
	warn(o, notes...)
	return printProfile(o, results)
}

// writeProfilePage renews the page, the figures and the tables in a profile's directory, and copies the page to path.
func writeProfilePage(dir, path string) error {
	results, _, err := readProfile(dir)
	if err != nil {
		return err
	}
	return copyRenewedReport(dir, profilereport.PageFile, path, profilereport.Write(dir, results))
}

func mergeProfiles(o *console.Output, dirs []string, opt mergeOptions) error {
	if _, _, err := profile.Merge(opt.outDir, dirs); err != nil {
		return &console.UsageError{Err: err}
	}
	if err := execute.CheckMergeDir(opt.outDir, "profile", profile.DirFormat.Reports...); err != nil {
		return &console.UsageError{Err: err}
	}
	record := execute.MergeRecord{Command: "profile", Shards: dirs}
	if err := cmp.Or(owner.MkdirAll(opt.outDir, 0o755), record.Write(opt.outDir)); err != nil {
		return &console.UsageError{Err: err}
	}
	return concludeProfile(o, opt.outDir)
}

// showStoredProfiles implements "brownout profile" and "brownout compare" for the directories of stored profiles.
func showStoredProfiles(cmd *cobra.Command, o *console.Output, dirs []string, outDir string) error {
	if i := slices.IndexFunc(dirs, func(dir string) bool { return !IsProfileDir(dir) }); i >= 0 {
		return &console.UsageError{Err: fmt.Errorf("%s holds no profile: name one scenario, or the "+
			"directories of stored profiles",
			dirs[i])}
	}
	var err error
	cmd.Flags().Visit(func(flag *pflag.Flag) {
		if flag.Name != "output" && (flag.Name != "out" || len(dirs) == 1) {
			err = &console.UsageError{Err: fmt.Errorf("--%s does not apply to a stored profile; to continue one, "+
				"repeat its command with --out %s", flag.Name, dirs[0])}
		}
	})
	switch {
	case err != nil:
		return err
	case len(dirs) == 1:
		return showProfile(cmd.Context(), o, dirs[0])
	}
	return compareProfiles(o, dirs, outDir)
}

// compareProfiles writes a page that shows the profiles side by side, and prints their tables.
func compareProfiles(o *console.Output, dirs []string, outDir string) error {
	var profiles []profile.Results
	var names []string
	for _, dir := range dirs {
		results, notes, err := readProfile(filepath.Clean(dir))
		if err != nil {
			return err
		}
		warn(o, notes...)
		profiles = append(profiles, results)
		names = append(names, filepath.Base(dir))
	}
	outDir = cmp.Or(outDir, filepath.Join("profiles", strings.Join(names, "-vs-")))
	if kind, ok := kindOfDirectory(outDir); ok && kind.markerFile != profilereport.PageFile {
		return &console.UsageError{Err: fmt.Errorf("--out %s holds the result of brownout %s; choose another directory",
			outDir,
			kind.command)}
	}
	isEarlierComparison := owner.HasMark(filepath.Join(outDir, profilereport.PageFile), theme.PageMark)
	if err := owner.CheckUnused(outDir, profile.DirFormat.Reports...); err != nil && !isEarlierComparison {
		return &console.UsageError{Err: err}
	}

	comparison := profile.Compare(profiles)
	if err := owner.MkdirAll(outDir, 0o755); err != nil {
		return &console.UsageError{Err: fmt.Errorf("%w; choose another directory with --out", err)}
	}
	err := errors.Join(profile.WriteThresholds(outDir, comparison.Profiles...),
		profilereport.WriteComparison(outDir, comparison))
	if err != nil {
		return err
	}
	if o.JSON {
		return o.PrintJSON(comparison)
	}
	fmt.Fprint(o.Out, profilereport.ComparisonScreen(comparison, o.Term.Width))
	printPageAndPoints(o, outDir, profilereport.PageFile)
	return nil
}
