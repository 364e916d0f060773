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
		Use:   "lessons [RUN|DIR...]",
		Short: "Regenerate the culprits page with the measurements of these lesson runs",
		RunE: func(cmd *cobra.Command, args []string) error {
			runs := map[string]lessons.Measured{}
			for _, dir := range runsIn(args) {
				m, err := measured(cmd.Context(), dir)
				if err != nil {
					return err
				}
				name, ok := strings.CutPrefix(m.Result.Scenario, lessons.ScenarioPrefix)
				if _, _, known := lessons.Get(name); !ok || !known {
					return fmt.Errorf("%s is a run of %s, which is not a lesson", dir, m.Result.Scenario)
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
	cmd.Flags().StringVar(&page, "page", filepath.Join("docs", "concepts", "culprits.md"),
		"file to write; measurements without a new run are kept")
	return cmd
}

// runsIn expands each directory of runs to the runs in it.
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
