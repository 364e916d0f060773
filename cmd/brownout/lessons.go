package main

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"github.com/spf13/cobra"

	"brownout/internal/analysis/judge"
	"brownout/internal/report/lessons"
	"brownout/internal/run"
	"brownout/internal/runner"
)

// lessonsCommand writes docs/concepts/culprits.md; see the Makefile.
func lessonsCommand() *cobra.Command {
	var page string
	cmd := &cobra.Command{
		Use:    "_lessons [RUN|FOLDER...]",
		Short:  "Write the page of the culprits anew, with the figures of these runs of lessons, or of all in a folder",
		Hidden: true,
		RunE: func(cmd *cobra.Command, args []string) error {
			runs := map[string]lessons.Measured{}
			for _, dir := range runsIn(args) {
				m, err := measured(cmd.Context(), dir)
				if err != nil {
					return &usageError{err}
				}
				name, ok := strings.CutPrefix(m.Result.Scenario, lessons.ScenarioPrefix)
				if _, _, known := lessons.Get(name); !ok || !known {
					return &usageError{fmt.Errorf("%s is a run of %s, which is no lesson", dir, m.Result.Scenario)}
				}
				runs[name] = m
			}
			old, err := os.ReadFile(page)
			if err != nil && !errors.Is(err, fs.ErrNotExist) {
				return err
			}
			return os.WriteFile(page, []byte(lessons.Page(string(old), runs)), 0o644)
		},
	}
	cmd.Flags().StringVar(&page, "page", filepath.Join("docs", "concepts", "culprits.md"), "file to write; figures in it that no run renews are kept")
	return cmd
}

// runsIn replaces folders of runs by what is in them.
func runsIn(dirs []string) (all []string) {
	for _, dir := range dirs {
		if inside, _ := filepath.Glob(filepath.Join(dir, "*", run.ResultFile)); len(inside) > 0 {
			for _, file := range inside {
				all = append(all, filepath.Dir(file))
			}
			continue
		}
		all = append(all, dir)
	}
	return all
}

// measured judges a run again, so that all figures are of one version.
func measured(ctx context.Context, dir string) (m lessons.Measured, err error) {
	if m.Manifest, err = run.ReadManifest(os.DirFS(dir)); err != nil {
		return m, fmt.Errorf("%s: %w", dir, err)
	}
	m.Result, err = runner.Judge(ctx, dir, judge.Options{})
	return m, err
}
