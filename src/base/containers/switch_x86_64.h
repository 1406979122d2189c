/* Stack switch for x86-64 (System V ABI).
 *
 * It is inline so that no return address is pushed. A switch function would unbalance the CPU's return predictor, and
 * every subsequent return would be mispredicted. All registers are declared clobbered, so the compiler saves only the
 * live ones. Nothing is written below the stack pointer, which preserves the red zone. */
#ifndef BASE_CONTAINERS_SWITCH_X86_64_H
#define BASE_CONTAINERS_SWITCH_X86_64_H

#if defined(__x86_64__) /* lets the header compile on any architecture */

#include <stddef.h>
#include <stdint.h>

/* The resume point of a suspended stack. */
struct switch_point {
    void *pc, *sp, *fp;
    uint32_t mxcsr;
    uint16_t x87;
};

/* Prepares a new stack whose 16-byte-aligned end is top. The first switch to it calls begin with the arguments of
 * switch_stack; begin must not return. */
static inline void switch_init(struct switch_point *point, void *top, void (*begin)(void *from, void *to))
{
    void **sp = (void **)top - 1; /* aligns the stack as it would be after a call instruction */
    *sp = NULL;
    *point = (struct switch_point){.sp = sp};
    __extension__ point->pc = (void *)begin;
    __asm__("stmxcsr %0\n\tfnstcw %1" : "=m"(point->mxcsr), "=m"(point->x87));
}

/* Saves the resume point in `from`, and continues at pc on the stack of `to`. Returns when `from` is resumed. */
__attribute__((always_inline)) static inline void switch_stack(struct switch_point *from, struct switch_point *to,
                                                               void *pc)
{
    __asm__ volatile("stmxcsr 24(%%rdi)\n\t"
                     "fnstcw 28(%%rdi)\n\t"
                     "leaq 1f(%%rip), %%rax\n\t"
                     "movq %%rax, (%%rdi)\n\t"
                     "movq %%rsp, 8(%%rdi)\n\t"
                     "movq %%rbp, 16(%%rdi)\n\t"
                     "movq 8(%%rsi), %%rsp\n\t"
                     "movq 16(%%rsi), %%rbp\n\t"
                     "jmpq *%%rdx\n"
                     "1:\n\t"
                     "endbr64"
                     : "+D"(from), "+S"(to), "+d"(pc)
                     :
                     : "rax", "rbx", "rcx", "r8", "r9", "r10", "r11", "r12", "r13", "r14", "r15", "xmm0", "xmm1",
                       "xmm2", "xmm3", "xmm4", "xmm5", "xmm6", "xmm7", "xmm8", "xmm9", "xmm10", "xmm11", "xmm12",
                       "xmm13", "xmm14", "xmm15", "memory", "cc");
}

/* Restores the floating-point control words of the resumed context, if those of the previous context differ. The low
 * bits of mxcsr only record exceptions, such as any rounded result, and the ABI does not preserve them. */
__attribute__((always_inline)) static inline void switch_arrive(const struct switch_point *self,
                                                                const struct switch_point *left)
{
    if (__builtin_expect(((self->mxcsr ^ left->mxcsr) & ~UINT32_C(0x3f)) != 0, 0))
        __asm__ volatile("ldmxcsr %0" : : "m"(self->mxcsr));
    if (__builtin_expect(self->x87 != left->x87, 0))
        __asm__ volatile("fldcw %0" : : "m"(self->x87));
}

_Static_assert(offsetof(struct switch_point, sp) == 8 && offsetof(struct switch_point, fp) == 16 &&
                   offsetof(struct switch_point, mxcsr) == 24 && offsetof(struct switch_point, x87) == 28,
               "as in the assembly");

#endif
#endif
