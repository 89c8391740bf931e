//! Multiplies long integers with number-theoretic transforms, using the kernels `product_columns`,
//! `product_rows` and `product_carry`.
//!
//! The 32-bit words of a factor are the coefficients of a polynomial. A coefficient of the product is below
//! `2^64` times half the transform length. Its residues modulo three primes below 2^31 therefore determine it
//! for transforms of up to 2^26 points, which allows factors of 10^9 bits. Modulo each prime, the factors are
//! transformed, multiplied pointwise and transformed back. The butterfly levels with large strides run first,
//! several per dispatch. One dispatch then runs the last twelve levels of both factors, the pointwise
//! products and the same twelve levels of the inverse. All intermediate data stays on the device.

use std::{
    iter::successors,
    num::NonZeroU64,
    sync::{MutexGuard, PoisonError, TryLockError},
    time::{Duration, Instant},
};

use compute::product;

use super::{
    GpuEngine,
    device::Device,
    fault::GpuError,
    kernel::{Constants, KernelKey},
    receipt::{self, RECEIPT_BYTES, Ticket},
    shader::Shader,
};

/// The log2 of the number of coefficients that a workgroup holds. Must match `shared/transform.wgsl`.
const TILE_LOG2: u32 = 12;
/// The log2 of the tile size of `product_carry.wgsl`.
const CARRY_TILE_LOG2: u32 = 10;
/// The log2 of the minimum and maximum transform length.
const POINTS_LOG2: [u32; 2] = [TILE_LOG2 + 1, 26];
/// The maximum number of levels in one `product_columns` dispatch. At this limit, sixteen adjacent words are
/// still read together.
const COLUMN_LEVELS_MAX: u32 = 8;
/// The maximum number of workgroups in the x dimension of a dispatch.
const ROW_MAX: u32 = 1 << 15;
/// The stride between the parameters of two dispatches, which satisfies every adapter's offset alignment.
const SLOT_BYTES: usize = 256;
/// The number of slots for parameters. The first holds the ticket.
const SLOTS: u64 = 64;
/// The sizes of the two tables of roots.
const ROOTS: [usize; 2] = [1 << 12, 1 << 13];
/// The workgroup memory that the kernels need.
const WORKGROUP_BYTES: u32 = 4 << TILE_LOG2;
/// The workgroup size of the kernels.
const INVOCATIONS: u32 = 256;
/// The usage of a buffer that both the host and the kernels read and write.
const READ_AND_WRITTEN: wgpu::BufferUsages =
    wgpu::BufferUsages::STORAGE.union(wgpu::BufferUsages::COPY_DST).union(wgpu::BufferUsages::COPY_SRC);

/// The factor sizes to benchmark, in 64-bit words. They range from the smallest at which a GPU may beat the
/// CPU to the largest that a slow GPU finishes in time.
const BENCHMARK_WORDS: [usize; 4] = [1 << 14, 1 << 16, 1 << 18, 1 << 20];
/// The time after which the benchmark tries no larger size.
const BENCHMARK_TIME_MAX: Duration = Duration::from_millis(500);

/// A prime `k 2^26 + 1` and a quadratic non-residue modulo it.
struct Prime {
    modulus: u32,
    nonresidue: u64,
}

/// In ascending order, as `product_carry` requires. Their product is above 2^90.4.
const PRIMES: [Prime; 3] = [
    Prime { modulus: 469_762_049, nonresidue: 3 },
    Prime { modulus: 1_811_939_329, nonresidue: 13 },
    Prime { modulus: 2_013_265_921, nonresidue: 31 },
];

impl Prime {
    fn product(&self, a: u64, b: u64) -> u64 {
        a * b % u64::from(self.modulus)
    }

    fn power(&self, base: u64, exponent: u64) -> u64 {
        let squares =
            successors(Some(base % u64::from(self.modulus)), |square| Some(self.product(*square, *square)));
        let bits = (0..u64::BITS - exponent.leading_zeros()).map(|bit| exponent >> bit & 1 == 1);
        squares
            .zip(bits)
            .fold(1, |power, (square, is_set)| if is_set { self.product(power, square) } else { power })
    }

    fn inverse(&self, a: u64) -> u64 {
        self.power(a, u64::from(self.modulus) - 2)
    }

    /// Converts to the Montgomery form that the kernels use: `a * 2^32` modulo the prime.
    fn montgomery(&self, a: u64) -> u32 {
        let scaled = (a << 32) % u64::from(self.modulus);
        u32::try_from(scaled).unwrap_or(0)
    }

    /// Returns the inverse of the prime modulo 2^32. Each Newton step doubles the number of correct bits.
    fn inverse_of_modulus(&self) -> u32 {
        (0..5).fold(self.modulus, |inverse, _| {
            inverse.wrapping_mul(2_u32.wrapping_sub(self.modulus.wrapping_mul(inverse)))
        })
    }

    /// Returns both root tables of `shared/transform.wgsl`, followed by the tables of the inverse roots.
    fn roots(&self) -> Vec<u32> {
        // The root of unity of order 2^(k + 2), which is the shader's W at index 2^k.
        let root = |k: u32| self.power(self.nonresidue, u64::from(self.modulus - 1) >> (k + 2));
        let table = |of: &dyn Fn(u64) -> u64, first: u32, count: usize| {
            let mut table = vec![1];
            for k in first..first + count.ilog2() {
                let step = of(root(k));
                table.extend_from_within(..);
                let half = table.len() / 2;
                table[half..].iter_mut().for_each(|entry| *entry = self.product(*entry, step));
            }
            table
        };
        let both = |of: &dyn Fn(u64) -> u64| {
            [table(of, 0, ROOTS[0]), table(of, ROOTS[0].ilog2(), ROOTS[1])].concat()
        };
        let all = [both(&|root| root), both(&|root| self.inverse(root))].concat();
        all.into_iter().map(|root| self.montgomery(root)).collect()
    }
}

/// The compiled product kernels and their buffers.
#[derive(Debug)]
pub(super) struct LongMultiplier {
    layout: wgpu::BindGroupLayout,
    forward: wgpu::ComputePipeline,
    inverse: wgpu::ComputePipeline,
    rows: wgpu::ComputePipeline,
    carry: wgpu::ComputePipeline,
    roots: [wgpu::Buffer; 3],
    parameters: wgpu::Buffer,
    /// All dispatches of a product sign this one receipt.
    receipt: wgpu::Buffer,
    buffers: Option<ProductBuffers>,
    /// The limit on the transform length, lowered when an allocation fails.
    points_log2_max: u32,
}

/// The device buffers for products of up to `2^points_log2` points.
#[derive(Debug)]
struct ProductBuffers {
    points_log2: u32,
    /// The second factor.
    second_factor: wgpu::Buffer,
    residues: [wgpu::Buffer; 3],
    /// The transforms of the second factor, which can be reused for another product.
    second_residues: [wgpu::Buffer; 3],
    /// Holds the first factor, and finally the product.
    product: wgpu::Buffer,
    /// The carry out of each workgroup.
    carries: wgpu::Buffer,
    readback: wgpu::Buffer,
}

/// The parameters of a transform dispatch. The fields mirror the shaders' uniform struct.
#[derive(Debug, Clone, Copy, Default)]
struct TransformParams {
    levels: u32,
    stride_log2: u32,
    words: u32,
    is_square: bool,
}

/// The concatenated parameters of all dispatches.
struct Parameters(Vec<u8>);

impl Parameters {
    /// Leaves the first slot free for the ticket.
    fn new() -> Self {
        Self(vec![0; SLOT_BYTES])
    }

    fn into_bytes(mut self, ticket: Ticket) -> Vec<u8> {
        let ticket = ticket.to_bytes();
        self.0[..ticket.len()].copy_from_slice(&ticket);
        self.0
    }

    /// Appends the parameters of a dispatch and returns their byte offset.
    fn put(&mut self, words: &[u32]) -> u32 {
        let at = self.0.len();
        self.0.extend(words.iter().flat_map(|word| word.to_le_bytes()));
        self.0.resize(at + SLOT_BYTES, 0);
        u32::try_from(at).unwrap_or(0)
    }

    fn put_transform(&mut self, prime: &Prime, params: TransformParams) -> u32 {
        let unit = prime.montgomery(1);
        let TransformParams { levels, stride_log2, words, is_square } = params;
        let is_square = u32::from(is_square);
        self.put(&[
            prime.modulus,
            prime.inverse_of_modulus(),
            unit,
            levels,
            stride_log2,
            words,
            is_square,
            ROW_MAX,
        ])
    }

    /// Appends the parameters of `product_carry`. The scale factor divides by the transform length and
    /// cancels the Montgomery factor that the kernels' multiplications introduce.
    fn put_carry(&mut self, points_log2: u32) -> u32 {
        let [first, second, third] = &PRIMES;
        let mut words = Vec::new();
        for prime in &PRIMES {
            let scale = prime.product(prime.montgomery(1).into(), prime.inverse(1 << points_log2));
            let by = |other: &Prime| prime.montgomery(prime.inverse(other.modulus.into()));
            let by_first = if prime.modulus > first.modulus { by(first) } else { 0 };
            let by_second = if prime.modulus == third.modulus { by(second) } else { 0 };
            words.extend([
                prime.modulus,
                prime.inverse_of_modulus(),
                prime.montgomery(scale),
                by_first,
                by_second,
                0,
                0,
                0,
            ]);
        }
        words.extend([ROW_MAX, 0, 0, 0]);
        self.put(&words)
    }
}

/// Returns the number of levels for each dispatch of `product_columns`.
fn column_levels(points_log2: u32) -> Vec<u32> {
    let all = points_log2 - TILE_LOG2;
    let count = all.div_ceil(COLUMN_LEVELS_MAX);
    (0..count).map(|index| (all + index) / count).collect()
}

impl LongMultiplier {
    fn open(device: &Device) -> Result<Self, GpuError> {
        let storage = |binding, read_only| (binding, wgpu::BufferBindingType::Storage { read_only }, false);
        let uniform = (0, wgpu::BufferBindingType::Uniform, true);
        let bindings = [
            uniform,
            storage(1, true),
            storage(2, true),
            storage(3, true),
            storage(4, false),
            storage(5, false),
        ];
        let entries = bindings.map(|(binding, ty, has_dynamic_offset)| wgpu::BindGroupLayoutEntry {
            binding,
            visibility: wgpu::ShaderStages::COMPUTE,
            ty: wgpu::BindingType::Buffer { ty, has_dynamic_offset, min_binding_size: None },
            count: None,
        });
        let entries = [&entries[..], &receipt::layout_entries()].concat();
        let layout = device
            .gpu()
            .create_bind_group_layout(&wgpu::BindGroupLayoutDescriptor { label: None, entries: &entries });
        let kernel = |shader, constants| device.compile(KernelKey { shader, constants }, &layout);
        let forward = kernel(Shader::ProductColumns, Constants::Forward(true))?;
        let inverse = kernel(Shader::ProductColumns, Constants::Forward(false))?;
        let rows = kernel(Shader::ProductRows, Constants::None)?;
        let carry = kernel(Shader::ProductCarry, Constants::None)?;
        let roots = PRIMES.each_ref().map(|prime| {
            let bytes: Vec<u8> = prime.roots().into_iter().flat_map(u32::to_le_bytes).collect();
            let buffer =
                device.buffer(bytes.len() as u64, wgpu::BufferUsages::STORAGE | wgpu::BufferUsages::COPY_DST);
            device.queue().write_buffer(&buffer, 0, &bytes);
            buffer
        });
        let parameters = device
            .buffer(SLOTS * SLOT_BYTES as u64, wgpu::BufferUsages::UNIFORM | wgpu::BufferUsages::COPY_DST);
        let receipt = device.buffer(RECEIPT_BYTES, READ_AND_WRITTEN);
        device.check()?;
        Ok(Self {
            layout,
            forward,
            inverse,
            rows,
            carry,
            roots,
            parameters,
            receipt,
            buffers: None,
            points_log2_max: POINTS_LOG2[1],
        })
    }

    /// Ensures that the buffers hold at least `2^points_log2` points. Returns `false` if the device lacks the
    /// memory.
    fn reserve(&mut self, device: &Device, points_log2: u32) -> bool {
        if self.buffers.as_ref().is_some_and(|product_buffers| product_buffers.points_log2 >= points_log2) {
            return true;
        }
        if points_log2 > self.points_log2_max {
            return false;
        }
        self.buffers = None;
        // Catch out-of-memory errors, which must not put the device out of service here.
        let scope = device.gpu().push_error_scope(wgpu::ErrorFilter::OutOfMemory);
        let product_buffers = {
            let bytes = 4 << points_log2;
            let buffer = || device.buffer(bytes, READ_AND_WRITTEN);
            let carry_bytes = 4 << (points_log2 - CARRY_TILE_LOG2);
            let readback = wgpu::BufferUsages::MAP_READ | wgpu::BufferUsages::COPY_DST;
            ProductBuffers {
                points_log2,
                second_factor: buffer(),
                residues: [buffer(), buffer(), buffer()],
                second_residues: [buffer(), buffer(), buffer()],
                product: buffer(),
                carries: device.buffer(carry_bytes, READ_AND_WRITTEN),
                readback: device.buffer(bytes + carry_bytes + RECEIPT_BYTES, readback),
            }
        };
        if pollster::block_on(scope.pop()).is_some() {
            self.points_log2_max = points_log2 - 1;
            return false;
        }
        self.buffers = Some(product_buffers);
        true
    }

    /// Multiplies each factor by `common`, which is uploaded and transformed only once. Squares each factor
    /// if `common` is `None`.
    fn products<const COUNT: usize>(
        &mut self,
        device: &Device,
        factors: [&[u64]; COUNT],
        common: Option<&[u64]>,
    ) -> Result<Option<[Vec<u64>; COUNT]>, GpuError> {
        let words = factors.map(|factor| factor.len() + common.unwrap_or(factor).len());
        let longest = words.into_iter().max().unwrap_or(0);
        let points_log2 = (2 * longest).next_power_of_two().ilog2().max(POINTS_LOG2[0]);
        let product_buffers = if self.reserve(device, points_log2) { &self.buffers } else { &None };
        let Some(product_buffers) = product_buffers else { return Ok(None) };
        let mut products = [const { Vec::new() }; COUNT];
        for (index, (product, factor)) in products.iter_mut().zip(factors).enumerate() {
            *product = self.product(device, product_buffers, points_log2, factor, common, index > 0)?;
        }
        Ok(Some(products))
    }

    /// Returns `a * b`, or `a^2` if `b` is `None`. `holds_b` means that the buffers already hold the transform of `b`.
    fn product(
        &self,
        device: &Device,
        product_buffers: &ProductBuffers,
        points_log2: u32,
        a: &[u64],
        b: Option<&[u64]>,
        holds_b: bool,
    ) -> Result<Vec<u64>, GpuError> {
        let words = a.len() + b.unwrap_or(a).len();
        let new = b.filter(|_| !holds_b);
        write(device, &product_buffers.product, a);
        if let Some(b) = new {
            write(device, &product_buffers.second_factor, b);
        }
        let bind = |buffers: [&wgpu::Buffer; 5]| {
            let parameters = wgpu::BindingResource::Buffer(wgpu::BufferBinding {
                buffer: &self.parameters,
                offset: 0,
                size: NonZeroU64::new(SLOT_BYTES as u64),
            });
            let parameters = wgpu::BindGroupEntry { binding: 0, resource: parameters };
            let others = (1..).zip(buffers);
            let others = others.map(|(binding, buffer)| wgpu::BindGroupEntry {
                binding,
                resource: buffer.as_entire_binding(),
            });
            let proof =
                [receipt::ticket_binding(&self.parameters, 0), receipt::receipt_binding(&self.receipt, 0)];
            let entries: Vec<_> = std::iter::once(parameters).chain(others).chain(proof).collect();
            let layout = &self.layout;
            device.gpu().create_bind_group(&wgpu::BindGroupDescriptor {
                label: None,
                layout,
                entries: &entries,
            })
        };
        let mut parameters = Parameters::new();
        let mut invocations = 0;
        let mut encoder = device.gpu().create_command_encoder(&wgpu::CommandEncoderDescriptor::default());
        encoder.clear_buffer(&self.receipt, 0, None);
        let columns = column_levels(points_log2);
        {
            let mut pass = encoder.begin_compute_pass(&wgpu::ComputePassDescriptor::default());
            let mut dispatch =
                |kernel: &wgpu::ComputePipeline, group: &wgpu::BindGroup, at: u32, tile_log2: u32| {
                    let workgroups: u32 = 1 << (points_log2 - tile_log2);
                    invocations += u64::from(workgroups) * u64::from(INVOCATIONS);
                    pass.set_pipeline(kernel);
                    pass.set_bind_group(0, group, &[at]);
                    pass.dispatch_workgroups(workgroups.min(ROW_MAX), workgroups.div_ceil(ROW_MAX), 1);
                };
            let buffers =
                self.roots.iter().zip(product_buffers.residues.iter().zip(&product_buffers.second_residues));
            for (prime, (roots, (residues, others))) in PRIMES.iter().zip(buffers) {
                let first_group =
                    bind([roots, &product_buffers.product, roots, residues, &product_buffers.carries]);
                let other =
                    bind([roots, &product_buffers.second_factor, roots, others, &product_buffers.carries]);
                let both = bind([roots, others, roots, residues, &product_buffers.carries]);
                for (group, number) in std::iter::once((&first_group, a)).chain(new.map(|b| (&other, b))) {
                    let mut stride_log2 = points_log2;
                    let mut words = u32::try_from(2 * number.len()).unwrap_or(0);
                    for levels in &columns {
                        stride_log2 -= levels;
                        let params =
                            TransformParams { levels: *levels, stride_log2, words, is_square: false };
                        dispatch(&self.forward, group, parameters.put_transform(prime, params), TILE_LOG2);
                        words = 0;
                    }
                }
                let params = TransformParams { is_square: b.is_none(), ..TransformParams::default() };
                dispatch(&self.rows, &both, parameters.put_transform(prime, params), TILE_LOG2);
                let mut stride_log2 = TILE_LOG2;
                for levels in columns.iter().rev() {
                    let params =
                        TransformParams { levels: *levels, stride_log2, ..TransformParams::default() };
                    dispatch(&self.inverse, &first_group, parameters.put_transform(prime, params), TILE_LOG2);
                    stride_log2 += levels;
                }
            }
            let [first, second, third] = &product_buffers.residues;
            let all = bind([first, second, third, &product_buffers.product, &product_buffers.carries]);
            dispatch(&self.carry, &all, parameters.put_carry(points_log2), CARRY_TILE_LOG2);
        }
        let ticket = device.ticket(invocations);
        device.queue().write_buffer(&self.parameters, 0, &parameters.into_bytes(ticket));
        let product_bytes = 8 * words as u64;
        let carry_bytes = 4 << (points_log2 - CARRY_TILE_LOG2);
        encoder.copy_buffer_to_buffer(
            &product_buffers.product,
            0,
            &product_buffers.readback,
            0,
            product_bytes,
        );
        encoder.copy_buffer_to_buffer(
            &product_buffers.carries,
            0,
            &product_buffers.readback,
            product_bytes,
            carry_bytes,
        );
        let receipt_offset = product_bytes + carry_bytes;
        encoder.copy_buffer_to_buffer(
            &self.receipt,
            0,
            &product_buffers.readback,
            receipt_offset,
            RECEIPT_BYTES,
        );
        let readback = product_buffers.readback.slice(..receipt_offset + RECEIPT_BYTES);
        let submission = device.submit(encoder, Shader::ProductCarry.name(), ticket, &readback)?;
        let view = device.wait_for(&submission, &readback)?;
        let (product, rest) = view.split_at(8 * words);
        let carry_out = &rest[..4 << (points_log2 - CARRY_TILE_LOG2)];
        let mut product: Vec<u64> =
            product.as_chunks().0.iter().map(|bytes| u64::from_le_bytes(*bytes)).collect();
        for (index, carry_out) in (1..).zip(carry_out.as_chunks().0) {
            let from = index << (CARRY_TILE_LOG2 - 1);
            add(product.get_mut(from..).unwrap_or_default(), u32::from_le_bytes(*carry_out).into());
        }
        drop(view);
        product_buffers.readback.unmap();
        Ok(product)
    }
}

/// Writes the words of a number to the beginning of a buffer.
fn write(device: &Device, buffer: &wgpu::Buffer, words: &[u64]) {
    let bytes: Vec<u8> = words.iter().flat_map(|word| word.to_le_bytes()).collect();
    device.queue().write_buffer(buffer, 0, &bytes);
}

fn add(words: &mut [u64], mut carry_out: u64) {
    for word in words {
        if carry_out == 0 {
            return;
        }
        let (sum, has_carry) = word.overflowing_add(carry_out);
        *word = sum;
        carry_out = has_carry.into();
    }
}

impl GpuEngine {
    /// Returns the maximum length of a product in 64-bit words, or `None` if the adapter's limits are too low
    /// for the kernels.
    pub fn product_words_max(&self) -> Option<usize> {
        let limits = self.device.gpu().limits();
        let is_supported = limits.max_compute_workgroup_storage_size >= WORKGROUP_BYTES
            && limits.max_compute_invocations_per_workgroup >= INVOCATIONS
            && limits.max_storage_buffers_per_shader_stage >= 6
            && limits.max_compute_workgroups_per_dimension >= ROW_MAX;
        let bytes_max = limits.max_storage_buffer_binding_size.min(limits.max_buffer_size / 2);
        let points_log2 =
            (bytes_max / 4).checked_ilog2().filter(|points_log2| *points_log2 >= POINTS_LOG2[0])?;
        is_supported.then_some(1 << (points_log2.min(POINTS_LOG2[1]) - 1))
    }

    /// Multiplies each factor by `common`, which is uploaded only once, or squares each factor if `common` is
    /// `None`. Words are least significant first. Returns `None` if another thread is multiplying or a
    /// product is too long.
    ///
    /// # Errors
    /// Returns a [`GpuError`] if the device fails.
    pub fn long_products<const COUNT: usize>(
        &self,
        factors: [&[u64]; COUNT],
        common: Option<&[u64]>,
    ) -> Result<Option<[Vec<u64>; COUNT]>, GpuError> {
        let multiplier = match self.multiplier.try_lock() {
            Ok(multiplier) => multiplier,
            Err(TryLockError::WouldBlock) => return Ok(None),
            Err(TryLockError::Poisoned(poisoned)) => poisoned.into_inner(),
        };
        self.long_products_in(multiplier, factors, common)
    }

    /// Like [`GpuEngine::long_products`], but waits for other threads to finish multiplying.
    ///
    /// # Errors
    /// Returns a [`GpuError`] if the device fails.
    pub fn long_products_blocking<const COUNT: usize>(
        &self,
        factors: [&[u64]; COUNT],
        common: Option<&[u64]>,
    ) -> Result<Option<[Vec<u64>; COUNT]>, GpuError> {
        let multiplier = self.multiplier.lock().unwrap_or_else(PoisonError::into_inner);
        self.long_products_in(multiplier, factors, common)
    }

    fn long_products_in<const COUNT: usize>(
        &self,
        mut multiplier: MutexGuard<'_, Option<LongMultiplier>>,
        factors: [&[u64]; COUNT],
        common: Option<&[u64]>,
    ) -> Result<Option<[Vec<u64>; COUNT]>, GpuError> {
        self.device.check().map_err(|_| GpuError::OutOfService { device: self.device_name().to_owned() })?;
        let words_max = self.product_words_max().unwrap_or(0);
        let is_supported = |factor: &[u64]| {
            let other = common.unwrap_or(factor);
            !factor.is_empty() && !other.is_empty() && factor.len() + other.len() <= words_max
        };
        if !factors.into_iter().all(is_supported) {
            return Ok(None);
        }
        let multiplier = match &mut *multiplier {
            Some(multiplier) => multiplier,
            none => none.insert(LongMultiplier::open(&self.device)?),
        };
        let mut products = multiplier.products(&self.device, factors, common)?;
        if self.bit_flip {
            for product in products.iter_mut().flatten() {
                let middle = product.len() / 2;
                product[middle] ^= 1;
            }
        }
        Ok(products)
    }

    /// Frees the cached product buffers, unless another thread is multiplying.
    pub fn free_product_buffers(&self) {
        if let Ok(mut multiplier) = self.multiplier.try_lock()
            && let Some(multiplier) = &mut *multiplier
        {
            multiplier.buffers = None;
        }
    }

    /// Puts the GPU out of service because its products were found to be wrong. Returns the error to report.
    pub fn reject_products(&self) -> GpuError {
        let difference = "products of long numbers failed their check modulo a prime".to_owned();
        self.device.mismatch(Shader::ProductCarry, difference)
    }

    /// Measures whether this GPU multiplies long numbers faster than the CPU. Takes about half a second.
    ///
    /// # Errors
    /// Returns a [`GpuError`] if the device fails.
    pub fn is_faster_at_products(&self) -> Result<bool, GpuError> {
        let benchmark_start = Instant::now();
        for words in BENCHMARK_WORDS {
            let factor = product::sample(words, 1 << 40);
            let other = product::sample(words, 1 << 41);
            // The first call allocates the buffers and is not timed.
            if self.long_products_blocking([&factor], Some(&other))?.is_none() {
                return Ok(false);
            }
            let start = Instant::now();
            self.long_products_blocking([&factor], Some(&other))?;
            let on_gpu = start.elapsed();
            let start = Instant::now();
            product::multiply_on_cpu(&factor, &other);
            if on_gpu < start.elapsed() {
                return Ok(true);
            }
            if benchmark_start.elapsed() > BENCHMARK_TIME_MAX {
                break;
            }
        }
        Ok(false)
    }
}
