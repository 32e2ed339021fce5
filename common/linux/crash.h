/* Reports on standard error where a daemon was when a signal ended it. */
#ifndef SKEP_COMMON_LINUX_CRASH_H
#define SKEP_COMMON_LINUX_CRASH_H

/* From here on, a fault or a failed assertion prints the last log lines and its thread's stack.
 * SIGABRT from outside, which systemd sends to a daemon that hangs, prints the stack of the event
 * loop, or else where that sleeps in the kernel. The loop must be the main thread. */
void crash_report_enable(void);

#endif
