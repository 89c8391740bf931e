//! Lists the tests of one card, also for a process that has not opened it.

use std::sync::Arc;

use job::screening::UntestedPart;
use screening::ScreeningTest;
use serde::{Deserialize, Serialize};

use super::{
    card::{CardTest, ScreenedCard},
    floats::FloatWidth,
    integers::JobKernelTest,
    kernels::ScreeningKernel,
    matrix::MatrixTest,
    memory::{self, MemoryTest},
    memory_share::MemoryShare,
    random_floats::{CardModel, RandomFloatsOracle, RandomFloatsTest},
    size::CardSize,
    subgroups::SubgroupTest,
};
use crate::{adapter::GpuAdapter, fault::GpuError};

#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct CardTestPlan {
    size: CardSize,
    model: CardModel,
    memory_bytes: u64,
    memory_extent: String,
    pub untested: Vec<UntestedPart>,
}

impl CardTestPlan {
    /// Finds what the card cannot run, and gives it the memory to test.
    pub(super) fn new(
        adapter: &GpuAdapter,
        card: &mut ScreenedCard,
        size: CardSize,
        memory_percent: u8,
    ) -> Result<Self, GpuError> {
        let model = CardModel::of(adapter);
        let mut plan =
            Self { size, model, memory_bytes: 0, memory_extent: String::new(), untested: Vec::new() };
        for test in JobKernelTest::all(size) {
            plan.leave_out(test.shape().name, test.obstacle(card));
        }
        for (test, kernel) in plan.own_kernel_tests() {
            plan.leave_out(test.shape().name, kernel.obstacle(adapter));
        }
        if memory_percent == 0 {
            plan.leave_out(memory::NAME, Some("a share of 0 % was asked for"));
        } else {
            let share = MemoryShare::allocate(&card.engine.device, adapter, memory_percent)?;
            plan.leave_out(
                memory::NAME,
                share.buffers.is_empty().then_some("the card has no memory to spare"),
            );
            plan.memory_bytes = share.buffers.iter().map(wgpu::Buffer::size).sum();
            plan.memory_extent = share.extent;
            card.memory = share.buffers;
        }
        plan.leave_out("tensor cores", Some("wgpu cannot reach them"));
        Ok(plan)
    }

    fn leave_out(&mut self, part: &str, obstacle: Option<&str>) {
        self.untested
            .extend(obstacle.map(|reason| UntestedPart { part: part.to_owned(), reason: reason.to_owned() }));
    }

    fn own_kernel_tests(&self) -> Vec<(Arc<dyn CardTest>, ScreeningKernel)> {
        let mut tests: Vec<(Arc<dyn CardTest>, _)> = Vec::new();
        for width in FloatWidth::ALL {
            tests.push((Arc::new(MatrixTest::new(width, self.size)), ScreeningKernel::Matrix(width)));
            for oracle in [RandomFloatsOracle::EqualCards, RandomFloatsOracle::OwnWorkgroups] {
                let test = RandomFloatsTest::new(&self.model, width, self.size, oracle);
                tests.push((Arc::new(test), ScreeningKernel::RandomFloats(width)));
            }
        }
        tests.push((Arc::new(SubgroupTest::new(self.size)), ScreeningKernel::Subgroups));
        tests
    }

    pub(super) fn card_tests(&self) -> Vec<Arc<dyn CardTest>> {
        let of_jobs =
            JobKernelTest::all(self.size).into_iter().map(|test| Arc::new(test) as Arc<dyn CardTest>);
        let mut tests: Vec<_> =
            of_jobs.chain(self.own_kernel_tests().into_iter().map(|(test, _)| test)).collect();
        tests.push(Arc::new(MemoryTest::new(self.memory_bytes, &self.memory_extent)));
        tests.retain(|test| self.untested.iter().all(|untested| untested.part != test.shape().name));
        tests
    }

    /// Returns the tests that the card can run.
    pub fn tests(&self) -> Vec<Arc<dyn ScreeningTest>> {
        self.card_tests().into_iter().map(|test| test as Arc<dyn ScreeningTest>).collect()
    }
}
