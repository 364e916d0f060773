// Package scaffold has the commands that write files to start from: init, with its examples, and schema.
package scaffold
