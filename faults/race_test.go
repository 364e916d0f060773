//go:build race

package faults_test

// raceEnabled is true under the race detector. Such a build has additional preemption points, so its stop-the-world
// phases are not delayed and gc.pause has no effect.
const raceEnabled = true
