"""The system calls that the tracer refers to, with their numbers on x86-64."""

from enum import IntEnum


class Syscall(IntEnum):
    """A system call, named as in the kernel's ``unistd_64.h``."""

    READ = 0
    WRITE = 1
    OPEN = 2
    CLOSE = 3
    STAT = 4
    FSTAT = 5
    LSTAT = 6
    POLL = 7
    RT_SIGACTION = 13
    IOCTL = 16
    READV = 19
    WRITEV = 20
    SELECT = 23
    SHMCTL = 31
    PAUSE = 34
    NANOSLEEP = 35
    GETITIMER = 36
    ALARM = 37
    SETITIMER = 38
    SENDFILE = 40
    CONNECT = 42
    ACCEPT = 43
    SENDTO = 44
    RECVFROM = 45
    SENDMSG = 46
    RECVMSG = 47
    CLONE = 56
    WAIT4 = 61
    SEMOP = 65
    SEMCTL = 66
    MSGSND = 69
    MSGRCV = 70
    MSGCTL = 71
    FCNTL = 72
    FLOCK = 73
    GETTIMEOFDAY = 96
    SYSINFO = 99
    TIMES = 100
    PTRACE = 101
    RT_SIGTIMEDWAIT = 128
    RT_SIGQUEUEINFO = 129
    RT_SIGSUSPEND = 130
    PRCTL = 157
    ADJTIMEX = 159
    SYNC = 162
    TIME = 201
    FUTEX = 202
    IO_GETEVENTS = 208
    RESTART_SYSCALL = 219
    SEMTIMEDOP = 220
    TIMER_SETTIME = 223
    TIMER_GETTIME = 224
    TIMER_GETOVERRUN = 225
    TIMER_DELETE = 226
    CLOCK_GETTIME = 228
    CLOCK_NANOSLEEP = 230
    EPOLL_WAIT = 232
    MQ_TIMEDSEND = 242
    MQ_TIMEDRECEIVE = 243
    WAITID = 247
    OPENAT = 257
    NEWFSTATAT = 262
    PSELECT6 = 270
    PPOLL = 271
    SPLICE = 275
    TEE = 276
    UTIMENSAT = 280
    EPOLL_PWAIT = 281
    TIMERFD_SETTIME = 286
    TIMERFD_GETTIME = 287
    ACCEPT4 = 288
    DUP3 = 292
    RT_TGSIGQUEUEINFO = 297
    RECVMMSG = 299
    CLOCK_ADJTIME = 305
    SYNCFS = 306
    SENDMMSG = 307
    KCMP = 312
    SECCOMP = 317
    MEMFD_CREATE = 319
    PREADV2 = 327
    PWRITEV2 = 328
    STATX = 332
    IO_PGETEVENTS = 333
    IO_URING_ENTER = 426
    PIDFD_OPEN = 434
    OPENAT2 = 437
    PIDFD_GETFD = 438
    EPOLL_PWAIT2 = 441
    FUTEX_WAITV = 449
    FUTEX_WAIT = 455


def syscall_name(number: int) -> str:
    """Return the name of a system call for a message, or else its number."""
    try:
        return Syscall(number).name.lower()
    except ValueError:
        return f"system call {number}"
