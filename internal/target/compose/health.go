package compose

import (
	"cmp"
	"slices"
	"time"

	"github.com/compose-spec/compose-go/v2/types"
	v1 "github.com/google/go-containerregistry/pkg/v1"

	"brownout/internal/plan"
)

// Docker's defaults for a health check.
const (
	defaultHealthTimeout       = 30 * time.Second
	defaultHealthInterval      = 30 * time.Second
	defaultHealthStartInterval = 5 * time.Second
	defaultHealthRetries       = 3
)

// mergeHealthCheck merges the service's health check with the image's, field by field. As in Docker, a zero field
// inherits the image's value.
func (s *service) mergeHealthCheck() {
	own := cmp.Or(s.HealthCheck, &types.HealthCheckConfig{})
	inherited := cmp.Or(s.image.Config.Healthcheck, &v1.HealthConfig{})
	test := own.Test
	if len(test) == 0 {
		test = inherited.Test
	}
	if own.Disable || len(test) < 2 || test[0] == "NONE" {
		return
	}
	s.healthCommand = slices.Clone(test[1:])
	if test[0] == "CMD-SHELL" {
		shell := s.image.Config.Shell
		if len(shell) == 0 {
			shell = []string{"/bin/sh", "-c"}
		}
		s.healthCommand = slices.Concat(shell, test[1:])
	}
	s.healthTimeout = mergeDuration(own.Timeout, inherited.Timeout, defaultHealthTimeout)
	s.healthSchedule = plan.HealthSchedule{
		Interval:      mergeDuration(own.Interval, inherited.Interval, defaultHealthInterval),
		StartPeriod:   mergeDuration(own.StartPeriod, inherited.StartPeriod, 0),
		StartInterval: mergeDuration(own.StartInterval, s.image.HealthStartInterval, defaultHealthStartInterval),
		Retries:       cmp.Or(max(inherited.Retries, 0), defaultHealthRetries),
	}
	if own.Retries != nil && *own.Retries > 0 {
		s.healthSchedule.Retries = int(min(*own.Retries, 1<<20))
	}
}

func mergeDuration(own *types.Duration, inherited, fallback time.Duration) time.Duration {
	if own != nil && *own > 0 {
		return time.Duration(*own)
	}
	return cmp.Or(max(inherited, 0), fallback)
}

// healthProbe returns the readiness probe of a service that has a health check.
func (p *project) healthProbe(s *service) plan.Question {
	schedule := s.healthSchedule
	schedule.Awaited = slices.ContainsFunc(p.services, func(other *service) bool {
		return other.DependsOn[s.Name].Condition == types.ServiceConditionHealthy
	})
	return plan.Question{Command: s.healthCommand, Timeout: s.healthTimeout, Health: &schedule}
}
