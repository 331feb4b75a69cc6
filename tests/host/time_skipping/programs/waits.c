/* Each timed wait and timer of Linux. Prints its name, its outcome, and its length in units. */
#define _GNU_SOURCE
#include <errno.h>
#include <fcntl.h>
#include <mqueue.h>
#include <netinet/in.h>
#include <poll.h>
#include <pthread.h>
#include <semaphore.h>
#include <signal.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/epoll.h>
#include <sys/eventfd.h>
#include <sys/ioctl.h>
#include <sys/msg.h>
#include <sys/select.h>
#include <sys/sem.h>
#include <sys/signalfd.h>
#include <sys/shm.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/sysinfo.h>
#include <sys/time.h>
#include <sys/timerfd.h>
#include <sys/times.h>
#include <sys/timex.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

static long unit; /* seconds */
static char **arguments;
static int pair[2], word;
static double began;
static volatile long caught;
static sigset_t none, user;

static double seconds(struct timespec t) { return t.tv_sec + t.tv_nsec / 1e9; }
static struct timespec in(clockid_t clock, int units) {
    struct timespec t;
    clock_gettime(clock, &t);
    t.tv_sec += units * unit;
    return t;
}
static double now(void) { return seconds(in(CLOCK_MONOTONIC, 0)); }
static void handler(int number, siginfo_t *info, void *context) {
    caught = info->si_code == SI_TIMER ? info->si_value.sival_int : number;
}
static void catch(int number) {
    sigaction(number, &(struct sigaction){.sa_sigaction = handler, .sa_flags = SA_SIGINFO}, NULL);
}
static long await(int number) {
    sigset_t set;
    sigemptyset(&set), sigaddset(&set, number), sigprocmask(SIG_BLOCK, &set, NULL);
    catch(number), sigsuspend(&none);
    return caught;
}
/* Sends a signal after `share` of a unit, and SIGCONT soon after a SIGSTOP. */
static void send_after(double share, int number) {
    pid_t parent = getpid();
    if (fork()) return;
    poll(NULL, 0, share * unit * 1000), kill(parent, number);
    if (number == SIGSTOP) poll(NULL, 0, unit * 100), kill(parent, SIGCONT);
    _exit(0);
}
static long adds_up(double left, double total) { return labs((long)((now() - began + left - total) * 2 / unit)) == 0; }
static int epoll(void) { return epoll_create1(0); }
/* An eventfd to which `value` is added after 0.4 units. With 0, a waiter wakes only inside the
   kernel, as when another worker has accepted the connection. */
static int nudged(uint64_t value) {
    int made = eventfd(0, 0);
    if (fork()) return made;
    poll(NULL, 0, unit * 400), write(made, &value, 8), poll(NULL, 0, unit * 100);
    _exit(0);
}
static int watching(int descriptor) {
    int made = epoll();
    return epoll_ctl(made, EPOLL_CTL_ADD, descriptor, &(struct epoll_event){EPOLLIN}), made;
}
static int timed(int socket, int option) {
    setsockopt(socket, SOL_SOCKET, option, &(struct timeval){unit}, sizeof(struct timeval));
    return socket;
}
static int listener(void) {
    int made = socket(AF_UNIX, SOCK_STREAM, 0);
    bind(made, &(struct sockaddr){AF_UNIX}, sizeof(sa_family_t)), listen(made, 0);
    return made;
}
static int queue(void) {
    char name[32];
    sprintf(name, "/waits-%d", getpid());
    int made = mq_open(name, O_CREAT | O_RDWR, 0600, &(struct mq_attr){.mq_maxmsg = 1, .mq_msgsize = 8});
    return mq_unlink(name), made;
}
static int timerfd(clockid_t clock, int flags, struct itimerspec setting) {
    int made = timerfd_create(clock, 0);
    return timerfd_settime(made, flags, &setting, NULL), made;
}
static long ticks(int timer) {
    uint64_t count;
    return read(timer, &count, 8) == 8 && count > 0;
}
static timer_t posix_timer(clockid_t clock, int flags, struct timespec value, struct sigevent event) {
    timer_t made;
    timer_create(clock, &event, &made), timer_settime(made, flags, &(struct itimerspec){{0}, value}, NULL);
    return made;
}
static void post(union sigval value) { sem_post(value.sival_ptr); }
static void *lock(void *mutex) { return pthread_mutex_lock(mutex), (void *)(long)pause(); }
static sem_t bell;
static _Atomic int rung; /* A thread can take a second post, so the others may need more than one each. */
/* Waits twice by the same system call with the same arguments: long, and then for a unit. */
static void *rewait(void *unused) {
    struct timespec until;
    for (int units = 99; units > 0; units -= 98) until = in(CLOCK_REALTIME, units), sem_timedwait(&bell, &until), rung += units > 1;
    return NULL;
}
static long status_of_child(void) {
    int status;
    return wait(&status), status;
}
/* Whether a time in whole seconds is that many units ago. In real time, a unit is too short to tell. */
static long aged(long stamp, int units) { return labs(time(NULL) - stamp - units * unit) < 20; }
/* A socket that has one datagram from before a sleep, and one from after it. */
static int stamped(int option, int value) {
    int made = socket(AF_INET, SOCK_DGRAM, 0);
    struct sockaddr_in address = {AF_INET, 0, {htonl(INADDR_LOOPBACK)}};
    bind(made, &address, sizeof address), getsockname(made, &address, &(socklen_t){sizeof address});
    if (option) setsockopt(made, SOL_SOCKET, option, &value, sizeof value);
    else ioctl(made, 0x8906, &(struct timeval){0});
    poll(NULL, 0, 50); /* The kernel switches timestamps on in the background. */
    connect(made, &address, sizeof address), send(made, "", 1, 0), sleep(unit), send(made, "", 1, 0);
    return made;
}
static long stamp_of(int socket, int is_batch) {
    long control[16] = {0};
    struct mmsghdr message = {{.msg_control = control, .msg_controllen = sizeof control}};
    is_batch ? recvmmsg(socket, &message, 1, 0, NULL) : recvmsg(socket, &message.msg_hdr, 0);
    return control[2];
}
static long stamps(int socket, int is_batch) { long first = stamp_of(socket, is_batch); return aged(first, 1) + aged(stamp_of(socket, is_batch), 0); }
static long last_stamp(int request) { long t[2]; int s = stamped(0, 0); return recv(s, t, 1, 0), ioctl(s, request, t), aged(t[0], 1); }
/* A timer that expires about ten times while its signal is blocked. */
static timer_t overrun_timer(sigset_t *set) {
    timer_t made;
    struct timespec tenth = {unit / 10, unit % 10 * 100000000};
    sigemptyset(set), sigaddset(set, SIGRTMIN), sigprocmask(SIG_BLOCK, set, NULL);
    timer_create(CLOCK_MONOTONIC, &(struct sigevent){.sigev_signo = SIGRTMIN}, &made);
    return timer_settime(made, 0, &(struct itimerspec){tenth, tenth}, NULL), poll(NULL, 0, unit * 1050), made;
}
static void note_overruns(int number, siginfo_t *info, void *context) { caught += info->si_overrun >= 8 ? 1 : 100; }

#define SPAN (&(struct timespec){unit})
#define AT(clock) (&(struct timespec[]){in(clock, 1)}[0])
#define EVENT (&(struct epoll_event){0})
#define SIGNAL_42 ((struct sigevent){.sigev_notify = SIGEV_SIGNAL, .sigev_signo = SIGUSR1, .sigev_value = {42}})
#define CASES \
    CASE(nanosleep, return syscall(SYS_nanosleep, SPAN, NULL)) \
    CASE(clock_nanosleep, return clock_nanosleep(CLOCK_BOOTTIME, 0, SPAN, NULL)) \
    CASE(until_monotonic, return clock_nanosleep(CLOCK_MONOTONIC, TIMER_ABSTIME, AT(CLOCK_MONOTONIC), NULL)) \
    CASE(until_realtime, return clock_nanosleep(CLOCK_REALTIME, TIMER_ABSTIME, AT(CLOCK_REALTIME), NULL)) \
    CASE(poll, struct pollfd p = {pair[0], POLLIN, -1}; return poll(&p, 1, unit * 1000) + p.revents) \
    CASE(ppoll, return ppoll(&(struct pollfd){pair[0], POLLIN}, 1, SPAN, &user)) \
    CASE(select, fd_set s; struct timeval t = {unit}; FD_ZERO(&s); FD_SET(pair[0], &s); \
         return syscall(SYS_select, pair[0] + 1, &s, NULL, NULL, &t) + FD_ISSET(pair[0], &s) + t.tv_sec) \
    CASE(pselect, pselect(0, NULL, NULL, NULL, SPAN, &user); sigprocmask(0, NULL, &user); return sigismember(&user, SIGUSR1)) \
    CASE(epoll_wait, return syscall(SYS_epoll_wait, epoll(), EVENT, 1, unit * 1000)) \
    CASE(epoll_pwait, epoll_pwait(epoll(), EVENT, 1, unit * 1000, &user); sigprocmask(0, NULL, &user); return sigismember(&user, SIGUSR1)) \
    CASE(epoll_pwait2, return syscall(441, epoll(), EVENT, 1, SPAN, NULL, 8)) \
    CASE(futex, return syscall(SYS_futex, &word, 128, 0, SPAN)) \
    CASE(futex_until, return syscall(SYS_futex, &word, 128 | 9, 0, AT(CLOCK_MONOTONIC), NULL, -1)) \
    CASE(futex_waitv, return syscall(449, (uint64_t[]){0, (uint64_t)&word, 130}, 1, 0, AT(CLOCK_REALTIME), CLOCK_REALTIME)) \
    CASE(sem_timedwait, sem_t s; sem_init(&s, 0, 0); return sem_timedwait(&s, AT(CLOCK_REALTIME))) \
    CASE(priority_mutex, pthread_mutex_t m; pthread_mutexattr_t a; pthread_t t; pthread_mutexattr_init(&a); \
         pthread_mutexattr_setprotocol(&a, PTHREAD_PRIO_INHERIT); pthread_mutex_init(&m, &a); pthread_create(&t, NULL, lock, &m); \
         while (!pthread_mutex_trylock(&m)) pthread_mutex_unlock(&m), usleep(1000); \
         return pthread_mutex_timedlock(&m, AT(CLOCK_REALTIME))) \
    CASE(one_thread_of_many, pthread_t t[9]; sem_init(&bell, 0, 0); for (int i = 0; i < 9; i++) pthread_create(t + i, NULL, rewait, NULL); \
         sleep(unit); began = now(); while (rung < 9) sem_post(&bell), poll(NULL, 0, unit); \
         for (int i = 0; i < 9; i++) pthread_join(t[i], NULL); return 0) \
    CASE(sigtimedwait, return sigtimedwait(&user, NULL, SPAN)) \
    CASE(semtimedop, int s = semget(IPC_PRIVATE, 1, 0600); semtimedop(s, &(struct sembuf){0, -1}, 1, SPAN); \
         long error = errno; return semctl(s, 0, IPC_RMID), error) \
    CASE(mq_timedreceive, char text[8]; return mq_timedreceive(queue(), text, 8, NULL, AT(CLOCK_REALTIME))) \
    CASE(mq_timedsend, int q = queue(); mq_send(q, "", 1, 0); return mq_timedsend(q, "", 1, 0, AT(CLOCK_REALTIME))) \
    CASE(receive_timeout, return recv(timed(pair[0], SO_RCVTIMEO), &word, 1, 0)) \
    CASE(read_timeout, return read(timed(pair[0], SO_RCVTIMEO), &word, 1)) \
    CASE(accept_timeout, return accept(timed(listener(), SO_RCVTIMEO), NULL, NULL)) \
    CASE(send_timeout, while (send(pair[0], &word, 4, MSG_DONTWAIT) > 0); return write(timed(pair[0], SO_SNDTIMEO), &word, 4)) \
    CASE(partial_send, static char much[1 << 22]; long sent = write(timed(pair[0], SO_SNDTIMEO), much, sizeof much); \
         return 0 < sent && sent < sizeof much) \
    CASE(alarm, alarm(9 * unit); long left = syscall(SYS_alarm, unit); return await(SIGALRM) + (left > 7 * unit)) \
    CASE(cancelled_alarm, alarm(unit); alarm(0); return sleep(unit)) \
    CASE(alarm_survives_exec, if (!fork()) syscall(SYS_alarm, unit), execl(arguments[0], "waits", NULL); return status_of_child()) \
    CASE(alarm_is_not_forked, alarm(9 * unit); if (!fork()) sleep(unit), _exit(alarm(0) > 0); return status_of_child()) \
    CASE(interval_timer, struct timeval half = {unit / 2, unit % 2 * 500000}; struct itimerval t = {half, half}; \
         setitimer(ITIMER_REAL, &t, NULL); await(SIGALRM); await(SIGALRM); getitimer(ITIMER_REAL, &t); \
         return t.it_interval.tv_sec == half.tv_sec) \
    CASE(cpu_timer_stands, setitimer(ITIMER_PROF, &(struct itimerval){{0}, {unit}}, NULL); return sleep(unit)) \
    CASE(bad_timer, sleep(unit); return setitimer(ITIMER_REAL, &(struct itimerval){{0}, {0, 2000000}}, NULL)) \
    CASE(posix_timer, posix_timer(CLOCK_MONOTONIC, 0, *SPAN, SIGNAL_42); return await(SIGUSR1)) \
    CASE(posix_timer_until, posix_timer(CLOCK_REALTIME, TIMER_ABSTIME, *AT(CLOCK_REALTIME), SIGNAL_42); return await(SIGUSR1)) \
    CASE(posix_timer_thread, sem_t s; sem_init(&s, 0, 0); posix_timer(CLOCK_MONOTONIC, 0, *SPAN, \
         (struct sigevent){.sigev_notify = SIGEV_THREAD, .sigev_notify_function = post, .sigev_value.sival_ptr = &s}); return sem_wait(&s)) \
    CASE(posix_timer_left, struct itimerspec t; timer_t made = posix_timer(CLOCK_MONOTONIC, 0, (struct timespec){99 * unit}, SIGNAL_42); \
         began = now(); sleep(unit); timer_gettime(made, &t); return adds_up(seconds(t.it_value), 99 * unit)) \
    CASE(posix_timer_deleted, timer_delete(posix_timer(CLOCK_MONOTONIC, 0, *SPAN, SIGNAL_42)); return sleep(unit)) \
    CASE(timerfd, return ticks(timerfd(CLOCK_MONOTONIC, 0, (struct itimerspec){{0}, *SPAN}))) \
    CASE(timerfd_until, return poll(&(struct pollfd){timerfd(CLOCK_REALTIME, TFD_TIMER_ABSTIME, \
         (struct itimerspec){{0}, *AT(CLOCK_REALTIME)}), POLLIN}, 1, -1)) \
    CASE(timerfd_counts, struct timespec tenth = {unit / 10, unit % 10 * 100000000}; uint64_t count; \
         int t = timerfd(CLOCK_MONOTONIC, 0, (struct itimerspec){tenth, tenth}); sleep(unit); return read(t, &count, 8), count >= 9) \
    CASE(timerfd_left, struct itimerspec t; int made = timerfd(CLOCK_MONOTONIC, 0, (struct itimerspec){{0}, {99 * unit}}); \
         began = now(); sleep(unit); timerfd_gettime(made, &t); return adds_up(seconds(t.it_value), 99 * unit) + t.it_interval.tv_nsec) \
    CASE(timerfd_moved, int t = timerfd(CLOCK_MONOTONIC, 0, (struct itimerspec){{0}, *SPAN}), copy = dup(t); return close(t), ticks(copy)) \
    CASE(signalfd, struct signalfd_siginfo info; sigprocmask(SIG_BLOCK, &user, NULL); send_after(1, SIGUSR1); \
         return read(signalfd(-1, &user, 0), &info, sizeof info), info.ssi_signo) \
    CASE(nanosleep_left, struct timespec t = {99 * unit}; catch(SIGUSR1); send_after(1, SIGUSR1); \
         double before = began; began = now(); nanosleep(&t, &t); long is_right = adds_up(seconds(t), 99 * unit); return began = before, is_right) \
    CASE(select_left, struct timeval t = {99 * unit}; catch(SIGUSR1); send_after(1, SIGUSR1); double before = began; began = now(); \
         select(0, NULL, NULL, NULL, &t); long is_right = adds_up(t.tv_sec + t.tv_usec / 1e6, 99 * unit); return began = before, is_right) \
    CASE(handled_in_epoll, catch(SIGUSR1); send_after(1, SIGUSR1); return epoll_wait(epoll(), EVENT, 1, unit * 99000)) \
    CASE(ignored_in_epoll, send_after(0.5, SIGWINCH); return epoll_wait(epoll(), EVENT, 1, unit * 1000)) \
    CASE(ignored_in_poll, send_after(0.5, SIGWINCH); return poll(NULL, 0, unit * 1000)) \
    CASE(ignored_in_select, send_after(0.5, SIGWINCH); return select(0, NULL, NULL, NULL, &(struct timeval){unit})) \
    CASE(ignored_in_futex, send_after(0.5, SIGWINCH); return syscall(SYS_futex, &word, 128, 0, SPAN)) \
    CASE(ignored_in_receive, send_after(0.5, SIGWINCH); return recv(timed(pair[0], SO_RCVTIMEO), &word, 1, 0)) \
    CASE(nudged_in_poll, return poll(&(struct pollfd){nudged(0), POLLIN}, 1, unit * 1000)) \
    CASE(nudged_in_ppoll, return ppoll(&(struct pollfd){nudged(0), POLLIN}, 1, SPAN, NULL)) \
    CASE(nudged_in_epoll, return epoll_wait(watching(nudged(0)), EVENT, 1, unit * 1000)) \
    CASE(nudged_in_select, fd_set set; int e = nudged(0); FD_ZERO(&set); FD_SET(e, &set); \
         return select(e + 1, &set, NULL, NULL, &(struct timeval){unit})) \
    CASE(same_poll_again, uint64_t n; struct pollfd p = {nudged(1), POLLIN}; \
         while (syscall(SYS_poll, &p, 1, unit * 600, 0L, 0L, 0L)) read(p.fd, &n, 8); return n) \
    CASE(stopped_in_sleep, send_after(0.5, SIGSTOP); return nanosleep(SPAN, NULL)) \
    CASE(stopped_in_epoll, send_after(0.9, SIGSTOP); return epoll_wait(epoll(), EVENT, 1, unit * 99000)) \
    CASE(vfork, if (!vfork()) execlp("sleep", "sleep", arguments[1], NULL); return status_of_child()) \
    CASE(file_lock, int f = fileno(tmpfile()); lockf(f, F_LOCK, 0); if (!fork()) _exit(lockf(f, F_LOCK, 0)); \
         sleep(unit); close(f); return status_of_child()) \
    CASE(raw_clocks, struct timespec t; struct timeval v; sleep(unit); long before = time(NULL); syscall(SYS_clock_gettime, CLOCK_REALTIME, &t); \
         syscall(SYS_gettimeofday, &v, NULL); return (t.tv_sec >= before) + (v.tv_sec >= before) + (syscall(SYS_time, NULL) >= before - 1)) \
    CASE(times, long before = times(NULL); sleep(unit); return times(NULL) - before >= unit * 99) \
    CASE(sysinfo, struct sysinfo s; sleep(unit); sysinfo(&s); return labs(s.uptime - in(CLOCK_BOOTTIME, 0).tv_sec) < 20) \
    CASE(adjtimex, struct timex a = {0}, b = {0}; sleep(unit); syscall(SYS_adjtimex, &a); syscall(SYS_clock_adjtime, 0, &b); \
         return aged(a.time.tv_sec, 0) + aged(b.time.tv_sec, 0)) \
    CASE(every_clock, int ids[] = {0, 1, 4, 5, 6, 7, 11}, right = 0; double before[7]; for (int i = 0; i < 7; i++) before[i] = seconds(in(ids[i], 0)); \
         sleep(unit); for (int i = 0; i < 7; i++) right += seconds(in(ids[i], 0)) - before[i] > unit * 0.9; return right) \
    CASE(so_timestamp, return stamps(stamped(29, 1), 0)) \
    CASE(so_timestampns, return stamps(stamped(35, 1), 1)) \
    CASE(so_timestamping, return stamps(stamped(37, 24), 0)) \
    CASE(so_timestamp_new, return stamps(stamped(63, 1), 0)) \
    CASE(siocgstamp, return last_stamp(0x8906)) \
    CASE(siocgstampns, return last_stamp(0x8907)) \
    CASE(recvmsg_timeout, timed(pair[0], SO_RCVTIMEO); send_after(0.5, SIGWINCH); long control[4]; \
         return recvmsg(pair[0], &(struct msghdr){NULL, 0, &(struct iovec){&word, 1}, 1, control, sizeof control}, 0)) \
    CASE(ipc_times, struct msqid_ds q; struct semid_ds s; struct shmid_ds m; sleep(unit); \
         int a = msgget(0, 0600), b = semget(0, 1, 0600), c = shmget(0, 1, 0600); \
         msgctl(a, IPC_STAT, &q), semctl(b, 0, IPC_STAT, &s), shmctl(c, IPC_STAT, &m); \
         msgctl(a, IPC_RMID, NULL), semctl(b, 0, IPC_RMID), shmctl(c, IPC_RMID, NULL); \
         return aged(q.msg_ctime, 0) + aged(s.sem_ctime, 0) + aged(m.shm_ctime, 0) + q.msg_stime + s.sem_otime + m.shm_atime) \
    CASE(awaited_overruns, sigset_t set; siginfo_t info; timer_t t = overrun_timer(&set); sigwaitinfo(&set, &info); \
         return (info.si_overrun >= 8) + (timer_getoverrun(t) == info.si_overrun)) \
    CASE(handled_overruns, sigset_t set; timer_t t = overrun_timer(&set); \
         sigaction(SIGRTMIN, &(struct sigaction){.sa_sigaction = note_overruns, .sa_flags = SA_SIGINFO}, NULL); \
         return sigsuspend(&none), caught + (timer_getoverrun(t) >= 8)) \
    CASE(signalfd_overruns, sigset_t set; struct signalfd_siginfo info[4]; timer_t t = overrun_timer(&set); \
         long size = read(signalfd(-1, &set, 0), info, sizeof info); return size + (timer_getoverrun(t) >= 8)) \
    CASE(touch, struct stat s; int f = fileno(tmpfile()); sleep(unit); long before = time(NULL); futimens(f, NULL); \
         return fstat(f, &s), s.st_mtime >= before - 1) \
    CASE(file_ages, struct stat s; int f = fileno(tmpfile()); write(f, "a", 1); long before = time(NULL); sleep(unit); \
         return fstat(f, &s), labs(s.st_mtime - before) < 20) \
    CASE(change_time, struct stat s; int f = fileno(tmpfile()); sleep(unit); long before = time(NULL); fchmod(f, 0600); \
         return syscall(SYS_fstat, f, &s), s.st_ctime >= before - 1) \
    CASE(statx, int64_t s[32]; int f = fileno(tmpfile()); sleep(unit); long before = time(NULL); write(f, "a", 1); \
         return syscall(332, f, "", AT_EMPTY_PATH, 0x7ff, s), s[14] >= before - 1) \
    CASE(named_file_time, struct stat s; int f = fileno(tmpfile()); struct timespec t; sleep(unit); \
         syscall(SYS_clock_gettime, CLOCK_REALTIME, &t); futimens(f, (struct timespec[]){t, t}); \
         return fstat(f, &s), s.st_mtim.tv_sec == t.tv_sec && s.st_mtim.tv_nsec == t.tv_nsec)

#define CASE(name, ...) static long case_##name(void) { __VA_ARGS__; }
CASES
#undef CASE

static void run(const char *name, long (*body)(void)) {
    if (!fork()) {
        socketpair(AF_UNIX, SOCK_STREAM, 0, pair);
        began = now();
        long result = body();
        dprintf(1, "%s %ld %f\n", name, result == -1 ? -errno : result, (now() - began) / unit);
        _exit(0);
    }
    if (unit > 1) wait(NULL); /* In real time they run at once. */
}

int main(int count, char **words) {
    if (count < 2) pause();
    arguments = words, unit = atol(words[1]);
    sigaddset(&user, SIGUSR1);
#define CASE(name, ...) run(#name, case_##name);
    CASES
    while (wait(NULL) > 0);
    return 0;
}
