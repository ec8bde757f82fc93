# The counting guest, a boot sector for GNU as. At each tick of the timer it raises a counter, writes
# it to the second sector of its disk, and then sends it to the serial port as a line of 8 hex digits.
# A boot sends the line "B", and continues after the number on the disk. The power button turns it off,
# and so does input on the serial port.
#
# The assembler's command line defines HZ, and the numbers of pages FILLED, BUSY and ROAMING.

	.code16
	.set	SECTOR, 0x8000		# the buffer, which starts with the counter
	.set	SERIAL, 0x3f8
	.set	PM_STATUS, 0x600	# ACPI's registers, where SeaBIOS puts them
	.set	PM_ENABLE, 0x602
	.set	PM_CONTROL, 0x604
	.set	POWER_BUTTON, 0x100

	xor	%ax, %ax
	mov	%ax, %ds
	mov	%ax, %es
	mov	%ax, %ss
	mov	$0x7c00, %sp
	mov	$0x36, %al		# program the timer
	out	%al, $0x43
	mov	$1193182/HZ, %ax
	out	%al, $0x40
	mov	%ah, %al
	out	%al, $0x40
	mov	$POWER_BUTTON, %ax
	mov	$PM_ENABLE, %dx
	out	%ax, %dx
	mov	$FILLED, %ecx
	call	touch
	mov	$0x0201, %ax		# read one sector
	call	disk
	mov	$SERIAL, %dx
	mov	$'\n', %al		# ends the line of a copy that was killed
	out	%al, %dx
	mov	$'B', %al
	out	%al, %dx
	mov	$'\n', %al
	out	%al, %dx

tick:	sti
	hlt
	incl	SECTOR
	mov	$0x0301, %ax		# write one sector
	call	disk
	mov	SECTOR, %ebx
	mov	$SERIAL, %dx
	mov	$8, %cx
digit:	rol	$4, %ebx
	mov	%bl, %al
	and	$15, %al
	add	$'0', %al
	cmp	$'9', %al
	jbe	send
	add	$'a'-'9'-1, %al
send:	out	%al, %dx
	loop	digit
	mov	$'\n', %al
	out	%al, %dx
	mov	$BUSY, %ecx
	call	touch
.if ROAMING				# each tick modifies the next pages of the filled memory
	mov	SECTOR, %eax
	xor	%edx, %edx
	mov	$FILLED/ROAMING, %ecx
	div	%ecx
	imul	$ROAMING*4096, %edx, %edi
	add	$0x100000, %edi
	mov	$ROAMING, %ecx
	call	page
.endif
	mov	$SERIAL+5, %dx		# bit 0 of the line status means input
	in	%dx, %al
	test	$1, %al
	jnz	off
	mov	$PM_STATUS, %dx
	in	%dx, %ax
	test	$POWER_BUTTON, %ax
	jz	tick
off:	mov	$0x2000, %ax
	mov	$PM_CONTROL, %dx
	out	%ax, %dx
stop:	cli
	hlt
	jmp	stop

# disk calls the BIOS function in ax for the second sector. After an error the guest sends "E" and stops.
disk:	mov	$SECTOR, %bx
	mov	$2, %cx
	mov	$0x80, %dx
	int	$0x13
	jc	failed
	ret
failed:	mov	$SERIAL, %dx
	mov	$'E', %al
	out	%al, %dx
	mov	$'\n', %al
	out	%al, %dx
	jmp	stop

# touch modifies ecx pages above 1 MiB. QEMU's emulation does not enforce the limits of segments.
touch:	mov	$0x100000, %edi
page:	jecxz	done
	incl	(%edi)
	add	$4096, %edi
	dec	%ecx
	jmp	page
done:	ret

	.org	510
	.word	0xaa55
