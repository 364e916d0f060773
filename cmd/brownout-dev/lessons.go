package main

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"github.com/spf13/cobra"

	"brownout/internal/analysis/judge"
	"brownout/internal/report/lessons"
	"brownout/internal/run"
	"brownout/internal/runner"
)

// newLessonsCommand returns the command that prints tables of the measurements in runs of the guided examples of
// "brownout learn".
func newLessonsCommand() *cobra.Command {
	var page string
	cmd := &cobra.Command{
		Use:   "lessons [RUN|DIR...]",
		Short: "Print the measurements of these lesson runs",
		RunE: func(cmd *cobra.Command, args []string) error {
			tables := ""
			for _, dir := range expandRunDirs(args) {
				res, err := runner.Judge(cmd.Context(), dir, judge.Options{})
				if err != nil {
					return fmt.Errorf("%s: %w", dir, err)
				}
				if !strings.HasPrefix(res.Scenario, lessons.ScenarioPrefix) {
					return fmt.Errorf("%s is a run of %s, which is not a lesson", dir, res.Scenario)
				}
				tables += lessons.FormatResult(res) + "\n"
			}
			if page != "" {
				return os.WriteFile(page, []byte(tables), 0o644)
			}
			_, err := fmt.Fprint(cmd.OutOrStdout(), tables)
			return err
		},
	}
	cmd.Flags().StringVar(&page, "page", "", "file to write (default: stdout)")
	return cmd
}

// expandRunDirs replaces each directory of runs in dirs with the run directories in it.
func expandRunDirs(dirs []string) (all []string) {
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
