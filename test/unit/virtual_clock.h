/* Gives a unit test a time that passes only while its threads and child processes all wait. So no
 * timeout expires because one of them is starved or held up by the disk. While they wait,
 * the time runs up to five times as fast as real time. It does not jump further, because the kernel
 * may still have a packet to deliver.
 *
 * The clock replaces functions of the C library, and so applies to nng and curl too.
 * clock_nanosleep(), timeouts that the kernel keeps, such as SO_RCVTIMEO, and the times of files
 * stay real. Computing takes no time, but each reading takes a microsecond, so that a loop that
 * only watches the clock ends. */
#ifndef SKEP_TEST_UNIT_VIRTUAL_CLOCK_H
#define SKEP_TEST_UNIT_VIRTUAL_CLOCK_H

/* Lasts until the process ends. main.c calls it for every file in test/unit. A file in
 * test/integration may call it in its FILE_FIXTURE, if its programs set no time limits. */
void virtual_clock_start(void);

#endif
