// Package tui renders the live view of a run from its events, samples and load progress.
//
// It uses no terminal and no clock: the caller passes the screen size and the time, so every screen can be tested as
// text. Control characters in text from a scenario, a node or a log are escaped.
package tui
