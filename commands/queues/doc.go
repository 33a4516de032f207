// Package queues has the commands for task queues: agents, tasks, workers, schedules, automation rules and brokers.
package queues
