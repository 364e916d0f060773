// Package inspect has the commands that examine a stored run or running processes: check, diagnose, trace, export and
// serve.
package inspect
