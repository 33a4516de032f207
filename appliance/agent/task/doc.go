// Package task keeps what agents report. Router takes verified frames, gives one outcome for each, and projects their events
// into tasks, workers and queues. Records pages through these for people and scripts.
package task
