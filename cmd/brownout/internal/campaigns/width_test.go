package campaigns

import (
	"encoding/json"
	"testing"

	"brownout/cmd/brownout/internal/console"
	"brownout/cmd/brownout/internal/consoletest"
	"brownout/internal/campaign/sweep"
	"brownout/internal/campaign/whatif"
)

func TestResultsOfCampaignsFitAndBeginWithTheirAnswer(t *testing.T) {
	consoletest.CheckLayout(t, consoletest.PrintedBy(printExampleRanking), `Largest +the fsync latency of n1: 90 %`,
		false)
	consoletest.CheckLayout(t, consoletest.PrintedBy(printExampleSettings), ` +disk.delay.add 50ms`, false)
}

func printExampleRanking(o *console.Output) {
	ranking := whatif.Ranking{Scenario: "steady", Metric: "p50(put)", Notes: []string{consoletest.LongSentence}}
	ranking.Resources = []whatif.Resource{
		{
			Culprit: "disk", Node: "n1", Name: "the fsync latency of n1", Share: new(0.9),
			Interval: &whatif.Interval{Low: 0.8, High: 1}, Forecast: consoletest.LongSentence,
			Remedy: consoletest.LongSentence,
		},
		{Culprit: "cpu", Node: "n2", Why: consoletest.LongSentence},
	}
	_ = ranking.Text(o.WrappedOut(), false)
}

func printExampleSettings(o *console.Output) {
	var results sweep.Results
	const setting = "disk.delay.add 50ms, disk.delay.on one follower, workload.load.rate 1000/s"
	_ = json.Unmarshal([]byte(`{"settings": [{"setting": "`+setting+`"}]}`), &results)
	printSweepSettings(o, results)
}
