//go:build !linux

package campaigns

import (
	"context"

	"brownout/internal/campaign/search"
	"brownout/internal/plan"
)

func newHostUsageSampler() func() search.HostUsage { return nil }

func maxClusters(*plan.Plan) int { return 0 }

func isDiskFull(string) bool { return false }

func canDelayFsyncOnPlainDisk(context.Context) bool { return false }
