// Package agent is the directory of the task-queue plane: agents, their liveness, and which agent a token
// proves. What agents report is in package task, and what they are told to do in package command.
//
// In all three a write happens inside one Update of the store, so it is durable when the method returns; hints to waiters
// (package wake) are sent only after that.
package agent
