/* Times a sleep by the cycle counter, read in each way. Prints a name, an outcome, and the units. */
#define _GNU_SOURCE
#include <dlfcn.h>
#include <poll.h>
#include <pthread.h>
#include <sched.h>
#include <setjmp.h>
#include <signal.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/epoll.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>
#include <x86intrin.h>

#define FUNCTION(name, code) uint64_t name(void); asm(".text\n.globl " #name "\n" #name ":\n" code);
#define JOIN "shl $32, %rdx\n or %rdx, %rax\n ret\n"

#ifdef LIBRARY
/* So many reads that the tracer lets the program use the machine's counter until a jump. */
FUNCTION(many, ".rept 300\n rdtsc\n mov %rax, %rcx\n .endr\n" JOIN)
#else
typedef uint64_t (*Reader)(void);
static long unit; /* seconds */
static double rate;
static char **arguments;
uint64_t stored __attribute__((used));

static uint64_t intrinsic(void) { return __rdtsc(); }
static uint64_t ordered(void) { unsigned processor; return __rdtscp(&processor); }
static uint64_t halves(void) {
    uint32_t low, high;
    asm volatile("rdtsc" : "=a"(low), "=d"(high));
    return (uint64_t)high << 32 | low;
}
FUNCTION(before_data, "rdtsc\n mov %eax, stored(%rip)\n mov %edx, stored+4(%rip)\n mov stored(%rip), %rax\n ret\n")
/* As in Go's runtime: the next instruction is the target of a jump. */
#define MERGED(way, gap) "mov $" #way ", %eax\n test %eax, %eax\n jne 2f\n rdtscp\n 1:" JOIN \
    ".fill " #gap ", 1, 0x90\n 2: lfence\n rdtsc\n jmp 1b\n"
FUNCTION(before_target, MERGED(0, 0))
FUNCTION(before_jump, MERGED(1, 0))
FUNCTION(before_far_target, MERGED(1, 999))
FUNCTION(twice, "rdtsc\n rdtsc\n" JOIN)
/* Returns 0 if the carry flag, a register or the red zone has changed. */
FUNCTION(keeps_state, "mov $7, %rcx\n mov %rcx, -8(%rsp)\n mov %rcx, -16(%rsp)\n stc\n rdtsc\n jnc 1f\n"
         "cmp -8(%rsp), %rcx\n jne 1f\n cmp -16(%rsp), %rcx\n jne 1f\n" JOIN "1: xor %eax, %eax\n ret\n")
/* The bytes of RDTSC as part of an instruction, and as a table among the code. */
FUNCTION(constant, "movabs $0x909020e2c148310f, %rax\n ret\n")
FUNCTION(table, "lea 1f(%rip), %rax\n mov 200(%rax), %rax\n ret\n"
         "1: .fill 200, 1, 1\n .byte 15, 49\n .fill 200, 1, 1\n .fill 200, 1, 0x90\n")
/* The instruction behind the read is entered from far away, and through a register. */
FUNCTION(entered_from_afar, "rdtsc\n mov %rax, %rcx\n jmp 2f\n 1: rdtsc\n 3:" JOIN ".fill 40000, 1, 0x90\n 2: rdtsc\n jmp 3b\n")
FUNCTION(entered_by_pointer, "mov %rsp, %rax\n lea 1f(%rip), %rcx\n add $2, %rcx\n rdtsc\n mov %rax, %rsi\n jmp *%rcx\n 1: rdtsc\n" JOIN)
extern const unsigned char __executable_start[], etext[];
static long checksum(void) {
    unsigned long sum = 0;
    for (const unsigned char *at = __executable_start; at < etext; at++) sum = sum * 31 + *at;
    return sum;
}
static Reader generated(void) {
    void *page = mmap(NULL, 4096, PROT_READ | PROT_WRITE | PROT_EXEC, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
    return memcpy(page, "\x0f\x31\x48\xc1\xe2\x20\x48\x09\xd0\xc3", 10);
}

static double now(void) {
    struct timespec t;
    return clock_gettime(CLOCK_MONOTONIC, &t), t.tv_sec + t.tv_nsec / 1e9;
}
/* Returns a count, and in `at` its time; again if the thread was descheduled between the two. */
static uint64_t sample(double *at) {
    for (;;) {
        *at = now();
        uint64_t count = __rdtsc();
        if (now() - *at < 1e-5) return count;
    }
}
static void calibrate(void) {
    double began, ended;
    uint64_t first = sample(&began);
    while (now() < began + 0.1);
    rate = sample(&ended) - first, rate /= ended - began;
}
static void nap(void) { sleep(unit); }
static void await_nothing(void) { epoll_wait(epoll_create1(0), &(struct epoll_event){0}, 1, unit * 1000); }
static double across(Reader first, void (*wait)(void), Reader second) {
    uint64_t began = first();
    wait();
    return (second() - began) / rate / unit;
}
static double by(Reader read) { return across(read, nap, read); }
static Reader loaded(int index) { return dlsym(dlopen(arguments[index], RTLD_NOW), "many"); }
static void *in_thread(void *units) { return *(double *)units = by(intrinsic), NULL; }
static void ignore(int number) {}
static sigjmp_buf recovery;
static void recover(int number) { siglongjmp(recovery, 1); }
static int faults(void) { return sigsetjmp(recovery, 1) ? 1 : *(volatile int *)NULL; }
static int blocks(int number) { sigset_t set; return sigprocmask(0, NULL, &set), sigismember(&set, number); }
static void block(int number) {
    sigset_t set;
    if (number) sigemptyset(&set), sigaddset(&set, number); else sigfillset(&set);
    sigprocmask(SIG_BLOCK, &set, NULL);
}
static void *read_blocked(void *unused) { for (int i = 0; i < 500; i++) block(0), __rdtsc(); return NULL; }

static long outcome;
#define CASES \
    CASE(intrinsic, return by(intrinsic)) \
    CASE(ordered, return by(ordered)) \
    CASE(halves, return by(halves)) \
    CASE(before_data, return by(before_data)) \
    CASE(before_target, return by(before_target)) \
    CASE(before_jump, return by(before_jump)) \
    CASE(before_far_target, return by(before_far_target)) \
    CASE(twice, return by(twice)) \
    CASE(keeps_state, return by(keeps_state)) \
    CASE(two_places, return across(ordered, nap, halves)) \
    CASE(look_alikes, double units = by(intrinsic); outcome = constant() ^ table(); return units) \
    CASE(thread, double units; pthread_t t; pthread_create(&t, NULL, in_thread, &units); return pthread_join(t, NULL), units) \
    CASE(blocked_signals, sigset_t all; sigfillset(&all); signal(SIGSEGV, ignore); sigprocmask(SIG_BLOCK, &all, NULL); \
         double units = by(intrinsic); outcome = signal(SIGSEGV, SIG_DFL) == ignore; return units) \
    CASE(entered_from_afar, return by(entered_from_afar)) \
    CASE(entered_by_pointer, return by(entered_by_pointer)) \
    CASE(own_checksum, long before = checksum(); double units = by(intrinsic); outcome = checksum() == before; return units) \
    CASE(generated_code, return by(generated())) \
    CASE(processor, cpu_set_t set; CPU_ZERO(&set); int cpu = sched_getcpu(); CPU_SET(cpu, &set); sched_setaffinity(0, sizeof set, &set); \
         double units = by(ordered); unsigned id; __rdtscp(&id); outcome = (id & 4095) == cpu; return units) \
    CASE(all_blocked_without_handler, block(0); double units = by(intrinsic); outcome = blocks(SIGSEGV); return units) \
    CASE(only_segv_blocked, signal(SIGSEGV, ignore); block(SIGSEGV); double units = by(intrinsic); \
         outcome = blocks(SIGSEGV) + (signal(SIGSEGV, SIG_DFL) == ignore); return units) \
    CASE(ignored_segv, signal(SIGSEGV, SIG_IGN); double units = by(intrinsic); outcome = raise(SIGSEGV) + blocks(SIGSEGV); return units) \
    CASE(own_faults, signal(SIGSEGV, recover); double units = by(intrinsic); outcome = faults(); pthread_t t; \
         pthread_create(&t, NULL, read_blocked, NULL); for (int i = 0; i < 500; i++) outcome += faults(); return pthread_join(t, NULL), units) \
    CASE(fatal_fault, double units = by(intrinsic); int status; if (!fork()) prctl(PR_SET_DUMPABLE, 0), _exit(*(volatile int *)NULL); \
         wait(&status); outcome = WTERMSIG(status); return units) \
    CASE(own_trap, double units = by(intrinsic); int mode; prctl(PR_GET_TSC, &mode); signal(SIGSEGV, recover); \
         prctl(PR_SET_TSC, PR_TSC_SIGSEGV); if (sigsetjmp(recovery, 1)) outcome = mode; else __rdtsc(); return units) \
    CASE(library, nap(); return by(loaded(2))) \
    CASE(library_in_epoll, Reader read = loaded(2); return across(read, await_nothing, read)) \
    CASE(deleted_library, Reader read = loaded(3); unlink(arguments[3]); return by(read))

#define CASE(name, ...) static double case_##name(void) { __VA_ARGS__; }
CASES
#undef CASE

static void run(const char *name, double (*body)(void)) {
    if (!fork()) {
        double units = body();
        dprintf(1, "%s %ld %f\n", name, outcome, units);
        _exit(0);
    }
    if (unit > 2) wait(NULL); /* In real time they run at once. */
}

/* The arguments are the unit and two copies of the library. With only a unit, it reads often,
   before and after a sleep. */
int main(int count, char **words) {
    arguments = words, unit = atol(words[1]);
    if (count == 2) {
        uint64_t last = 0, steps_back = 0;
        for (int i = 0; i < 1000000; i++) steps_back += ordered() < last, last = ordered();
        nap();
        for (double end = now() + 2; now() < end;) steps_back += ordered() < last, last = ordered();
        return printf("%lu\n", steps_back) < 0;
    }
    calibrate();
#define CASE(name, ...) run(#name, case_##name);
    CASES
    while (wait(NULL) > 0);
    return 0;
}
#endif
