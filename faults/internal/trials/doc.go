// Package trials changes one resource at a time, in the time slices of brownout whatif. It only makes the changes and
// records them; they are verified afterwards from the telemetry.
package trials
